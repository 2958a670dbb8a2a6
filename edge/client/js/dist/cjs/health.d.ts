/** What the node in use says of itself. */
export interface Degraded {
    /** The node cannot deliver: publications do not come, and commands may fail with 503. The connection stays, and nothing is lost on channels with history. */
    readonly on: boolean;
    /** A word for programs: `nats` (no way to or from NATS), `evicted` (the cluster goes on without the node), `region` (a shared channel is cut off from another region), `link` (publications without history may be lost between nodes), or a newer server's. */
    readonly reason: string;
}
