// Runs oidc-provider for identity.py. Arguments: the package's entry file, and the settings as JSON.
// Any password is accepted. The person NAME is in the group NAME. The provider keeps its default
// behaviour, so only UserInfo has the groups and the address.

const {default: Provider} = await import(process.argv[2]);
const {port, keys, clients} = JSON.parse(process.argv[3]);

const provider = new Provider(`http://127.0.0.1:${port}`, {
  clients,
  jwks: {keys},
  claims: {email: ['email', 'email_verified'], groups: ['groups']},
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
// UserInfo misbehaves for two people.
provider.use(async (context, next) => {
  await next();
  if (context.path !== '/me') return;
  if (context.body.sub === 'impostor') context.body.sub = 'ada';
  if (context.body.sub === 'loner') delete context.body.groups;
});
provider.listen(port, '127.0.0.1');
