/** What helps if TLS to a server of the operator fails with this code of Node. Undefined: it is none of these. */
export function tlsCureFor(code: unknown): string | undefined {
  return tlsCures.find(([codes]) => codes.test(String(code)))?.[1]
}

const tlsCures: readonly (readonly [RegExp, string])[] = [
  [
    /SELF_SIGNED_CERT|^UNABLE_TO_(VERIFY_LEAF|GET_ISSUER)/,
    'Its certificate is not trusted. Let the server send its intermediate certificates, or name a file with its authority in the environment variable NODE_EXTRA_CA_CERTS and start again',
  ],
  [
    /^CERT_(HAS_EXPIRED|NOT_YET_VALID)$/,
    "Its certificate, or one that leads to its authority, is not valid now. If this machine's clock is right, renew that certificate",
  ],
  [/^ERR_TLS_CERT_ALTNAME_INVALID$/, 'Call the server by a name that is in its certificate'],
  [
    /^ERR_SSL_WRONG_VERSION_NUMBER$/,
    'That port does not begin with TLS. Correct the port, or the scheme of the URL',
  ],
]
