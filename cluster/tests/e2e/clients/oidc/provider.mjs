// An OpenID provider behind a proxy, with a client for the console and one for the commands. It takes any password.
// Arguments: DIRECTORY PORT ISSUER REDIRECT_URI CLAIMS. The package oidc-provider is installed in DIRECTORY.
// CLAIMS is a JSON file with the claims that replace those of access tokens. It is read for each token.
import { generateKeyPairSync, randomUUID } from 'node:crypto'
import { readFileSync } from 'node:fs'

const [directory, port, issuer, redirectURI, claimsFile] = process.argv.slice(2)
const { default: Provider } = await import(directory + '/node_modules/oidc-provider/lib/index.js')

const tokenSeconds = 4

const provider = new Provider(issuer, {
  clients: [
    { client_id: 'console', client_secret: 'a secret', redirect_uris: [redirectURI], grant_types: ['authorization_code', 'refresh_token'] },
    { client_id: 'commands', token_endpoint_auth_method: 'none', response_types: [], grant_types: ['urn:ietf:params:oauth:grant-type:device_code', 'refresh_token'] },
  ],
  jwks: { keys: [generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey.export({ format: 'jwk' })] },
  cookies: { keys: [randomUUID()] },
  pkce: { required: () => true },
  rotateRefreshToken: true,
  features: {
    deviceFlow: { enabled: true },
    revocation: { enabled: true },
    resourceIndicators: {
      getResourceServerInfo: () => ({ scope: 'kafka', audience: 'kafka', accessTokenFormat: 'jwt', accessTokenTTL: tokenSeconds }),
    },
  },
  formats: {
    customizers: {
      /** @type {(context: unknown, token: unknown, jwt: {payload: object}) => void} */
      jwt: (_context, _token, jwt) => void Object.assign(jwt.payload, JSON.parse(readFileSync(claimsFile, 'utf8'))),
    },
  },
})
provider.proxy = true
provider.on('refresh_token.destroyed', (/** @type {{clientId: string}} */ token) => console.log(`revoked a refresh token of ${token.clientId}`))
provider.listen(Number(port), '127.0.0.1')
