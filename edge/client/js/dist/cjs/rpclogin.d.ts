/** The rpc that authenticates a connection, for a route with `authenticates: true`. */
export interface RpcLogin {
    /** Such as "auth.login". */
    readonly method: string;
    /**
     * The request, or a function that returns it or a promise of it. The function is called for each
     * connection. Its error is retried with backoff, unless it is a {@link HawserError} that is not temporary.
     */
    readonly data?: unknown;
}
/**
 * Returns the text of the login command.
 *
 * @throws HawserError
 */
export declare function buildLogin(id: number, { method, data }: RpcLogin): Promise<string>;
