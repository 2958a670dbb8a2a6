// The updates of a Yjs document do not include the content of its subdocuments.
import type * as Y from "yjs";
import type { Stop } from "./hawser.js";

/** The documents that have had a provider, or have been reported. */
const handled = new WeakSet<Y.Doc>();

/** Records that `doc` has a provider, and calls `report` once for each of its subdocuments that has content but no provider. */
export function watchSubdocuments(doc: Y.Doc, report: (subdocument: Y.Doc) => void): Stop {
  // The check is deferred, because an application may create the provider right after the content.
  const check = (_update: unknown, _origin: unknown, subdocument: Y.Doc): void => queueMicrotask(() => {
    if (handled.has(subdocument) || subdocument.store.clients.size === 0) return;
    handled.add(subdocument);
    report(subdocument);
  });
  const watch = ({ added }: { added: Set<Y.Doc> }): void => {
    for (const subdocument of added) {
      subdocument.on("update", check);
      check(undefined, undefined, subdocument);
    }
  };
  handled.add(doc);
  watch({ added: doc.subdocs });
  doc.on("subdocs", watch);
  return () => {
    doc.off("subdocs", watch);
    for (const subdocument of doc.subdocs) subdocument.off("update", check);
  };
}
