// A clang-tidy plugin with godwit's own checks. Built and loaded by scripts/tidy.
#include <clang-tidy/ClangTidyCheck.h>
#include <clang-tidy/ClangTidyModule.h>
#include <clang-tidy/ClangTidyModuleRegistry.h>
#include <clang/AST/ASTContext.h>
#include <clang/ASTMatchers/ASTMatchFinder.h>

#include <vector>

namespace {

using clang::ast_matchers::MatchFinder;

/// Restricts all checks to godwit's own code, and reports nothing. Otherwise each check traverses
/// every included header and discards the findings, which takes 90 % of the time. The translation
/// unit is matched first, so narrowing the traversal scope here affects all other checks.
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

/// The frame of a lambda coroutine only points to the captures. Reports a task that outlives its
/// lambda, because the lambda is a temporary, or a local variable of a function that returns the
/// task.
class DanglingCaptures final : public clang::tidy::ClangTidyCheck {
 public:
  using ClangTidyCheck::ClangTidyCheck;

  void registerMatchers(MatchFinder* finder) override {
    using namespace clang::ast_matchers;
    const auto coroutine = cxxMethodDecl(ofClass(cxxRecordDecl(isLambda(), has(fieldDecl()))),
                                         hasBody(coroutineBodyStmt()));
    const auto temporary = cxxOperatorCallExpr(hasArgument(0, ignoringImplicit(lambdaExpr())),
                                               unless(hasAncestor(coawaitExpr())));
    const auto local = declRefExpr(to(varDecl(hasLocalStorage(), unless(hasType(referenceType())),
                                              hasDeclContext(equalsBoundNode("function")))));
    const auto returned = returnStmt(
        forCallable(decl().bind("function")),
        hasReturnValue(ignoringImplicit(
            cxxOperatorCallExpr(callee(coroutine), hasArgument(0, local)).bind("call"))));
    finder->addMatcher(cxxOperatorCallExpr(callee(coroutine), temporary).bind("call"), this);
    finder->addMatcher(returned, this);
  }
  void check(const MatchFinder::MatchResult& result) override {
    diag(result.Nodes.getNodeAs<clang::Expr>("call")->getBeginLoc(),
         "the task outlives the captures of its lambda; call a named function");
  }
};

class Module final : public clang::tidy::ClangTidyModule {
 public:
  void addCheckFactories(clang::tidy::ClangTidyCheckFactories& factories) override {
    factories.registerCheck<OwnCode>("godwit-own-code");
    factories.registerCheck<DanglingCaptures>("godwit-dangling-captures");
  }
};

const clang::tidy::ClangTidyModuleRegistry::Add<Module> kModule("godwit", "our own checks");

}  // namespace
