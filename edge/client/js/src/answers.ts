import type { Calls, Outcome } from "./calls.js";
import { HawserError } from "./errors.js";
import type { Command, Payload } from "./wire.js";

/** Answers that the server may send ahead of the loop that reads them. Beyond it the service waits. */
const WINDOW = 64;

/** The answers to an rpc, one after the other. Leaving the loop ends them at the service, too. */
export async function* follow(calls: Calls, command: Command & Required<Pick<Command, "rpc">>, timeoutMs: number): AsyncGenerator<Payload, void> {
  const come: Outcome[] = []; // at most WINDOW and the end
  let crowded = false; // one found no room: the server does not wait
  let wake = () => {};
  const id = calls.stream({ ...command, rpc: { ...command.rpc, stream: WINDOW } }, timeoutMs, (outcome) => {
    if (come.length > WINDOW) crowded = true;
    else come.push(outcome);
    wake();
  });
  try {
    for (let taken = 0; ; ) {
      while (come.length === 0) await new Promise<void>((resolve) => (wake = resolve));
      if (crowded) throw new HawserError("server", 500, "the server sent more responses than the flow control window allows", false);
      const { answer, error } = come.shift()!;
      if (error) throw error;
      const { more, ...payload } = answer!.rpc ?? {};
      if (more || "data" in payload || "data_base64" in payload) yield payload;
      if (!more) return;
      if (++taken < WINDOW / 2) continue;
      calls.steer(id, { messages: taken });
      taken = 0;
    }
  } finally {
    calls.leave(id);
  }
}
