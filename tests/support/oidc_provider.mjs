// Runs oidc-provider for identity.py. Arguments: the package's entry file, and the settings as JSON.
// Any password is accepted. The person NAME is in the group NAME.

const {default: Provider} = await import(process.argv[2]);
const {port, keys, clients} = JSON.parse(process.argv[3]);

const provider = new Provider(`http://127.0.0.1:${port}`, {
  clients,
  jwks: {keys},
  pkce: {required: () => true},
  claims: {email: ['email', 'email_verified'], groups: ['groups']},
  conformIdTokenClaims: false,
  findAccount: (_, sub) => ({
    accountId: sub,
    claims: () => ({sub, email: `${sub}@example.com`, email_verified: true, groups: ['staff', sub]}),
  }),
});
// The login page would load a font from the internet.
provider.use(async (context, next) => {
  await next();
  if (typeof context.body === 'string') context.body = context.body.replace(/@import url\(.*?\);/, '');
});
provider.listen(port, '127.0.0.1');
