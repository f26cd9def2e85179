// A clang-tidy plugin that restricts all checks to godwit's own code. Otherwise each check
// traverses every included header (Asio, the standard library, GoogleTest) and discards the
// findings, which takes 90 % of the time. Built and loaded by scripts/tidy.
#include <clang-tidy/ClangTidyCheck.h>
#include <clang-tidy/ClangTidyModule.h>
#include <clang-tidy/ClangTidyModuleRegistry.h>
#include <clang/AST/ASTContext.h>
#include <clang/ASTMatchers/ASTMatchFinder.h>

#include <vector>

namespace {

using clang::ast_matchers::MatchFinder;

/// A check that reports nothing. The translation unit is matched first, so narrowing the traversal
/// scope here affects all other checks.
class OwnCode final : public clang::tidy::ClangTidyCheck {
 public:
  using ClangTidyCheck::ClangTidyCheck;

  void registerMatchers(MatchFinder* finder) override {
    finder->addMatcher(clang::ast_matchers::translationUnitDecl(), this);
  }
  void check(const MatchFinder::MatchResult& result) override {
    const clang::SourceManager& sources = *result.SourceManager;
    std::vector<clang::Decl*> own;
    for (clang::Decl* declared : result.Context->getTranslationUnitDecl()->decls()) {
      const clang::SourceLocation place = sources.getExpansionLoc(declared->getLocation());
      if (!sources.isInSystemHeader(place)) own.push_back(declared);
    }
    result.Context->setTraversalScope(own);
  }
};

class Module final : public clang::tidy::ClangTidyModule {
 public:
  void addCheckFactories(clang::tidy::ClangTidyCheckFactories& factories) override {
    factories.registerCheck<OwnCode>("godwit-own-code");
  }
};

const clang::tidy::ClangTidyModuleRegistry::Add<Module> kModule("godwit", "keeps to our own code");

}  // namespace
