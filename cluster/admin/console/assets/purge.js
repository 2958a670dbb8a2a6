// @ts-check
// The dialog that confirms the purge of a channel.
import { act } from "./action.js";
import { $, put } from "./dom.js";

const effects = {
  history: "This permanently deletes the channel's stored publications. Clients that resume from an earlier position are notified of a gap.",
  state: "This permanently deletes all keys of the channel. Subscribers receive an empty state, and answers that are streaming fail.",
};

/**
 * Opens the dialog for a channel.
 * @param {import("./scope.js").Scope} scope
 * @param {string} path the channel's path in the admin API
 * @param {{ tenant: string, channel: string, rule: { class: "history" | "state" } }} c
 * @param {() => void} onDone is called after a successful purge
 */
export function confirmPurge(scope, path, c, onDone) {
  const dialog = scope.renew("purge");
  const describe = () => "The channel was purged.";
  dialog.on($("purge-close"), "click", () => $("purge-dialog").close());
  dialog.on($("purge-form"), "submit", () => {
    act("Purge", { method: "DELETE", path: `${path}/messages`, describe, onDone });
  });
  put($("purge-name"), `${c.tenant} / ${c.channel}`, true);
  put($("purge-effect"), effects[c.rule.class]);
  $("purge-dialog").showModal();
}
