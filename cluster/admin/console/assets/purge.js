// The dialog that confirms the purge of a channel.
import { change } from "./api.js";
import { $, notice, put } from "./dom.js";

const effects = {
  history: "This permanently deletes the channel's stored publications. Clients that resume from an earlier position are notified of a gap.",
  state: "This permanently deletes all keys of the channel. Subscribers receive an empty state, and answers that are streaming fail.",
};

/**
 * Wires the dialog. It returns a function that opens the dialog for a channel.
 * @param {() => void} onPurged called after a successful purge
 * @returns {(path: string, channel: { tenant: string, channel: string, rule: { class: string } }) => void}
 */
export function initPurge(onPurged) {
  let target = "";
  $("purge-close").addEventListener("click", () => $("purge-dialog").close());
  addEventListener("hashchange", () => $("purge-dialog").close());
  $("purge-form").addEventListener("submit", async () => {
    try {
      await change("DELETE", `${target}/messages`);
      notice("The channel was purged.");
      onPurged();
    } catch (error) {
      notice(`Cannot purge the channel: ${error.message}`, true);
    }
  });
  return (path, c) => {
    target = path;
    put($("purge-name"), `${c.tenant} / ${c.channel}`, true);
    put($("purge-effect"), effects[c.rule.class]);
    $("purge-dialog").showModal();
  };
}
