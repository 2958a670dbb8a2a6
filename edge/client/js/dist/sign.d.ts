/** Options of `signToken`. */
export interface TokenOptions {
    /** The text of the server's `auth.hmac_secret_file`. Surrounding white space is ignored. */
    secret: string;
    tenant: string;
    user: string | number;
    /** The channels or patterns to which the user may subscribe. */
    subscribe?: readonly string[] | undefined;
    /** The channels or patterns to which the user may publish or write. */
    publish?: readonly string[] | undefined;
    /** Creates a subscription token for this channel instead of a connection token. */
    channel?: string | undefined;
    /** The lifetime of the token. The default is 15 minutes. */
    ttlMs?: number | undefined;
    /** Additional claims, such as `name` or `iss`. They cannot replace `sub`, `aud`, `iat`, `exp` or `hw`. */
    claims?: Readonly<Record<string, unknown>> | undefined;
}
