// The lines of a live list.
import { clock, element } from "./dom.js";

/** The time of day, preceded by the date unless that is today. */
function timeText(time) {
  if (time.toDateString() === new Date().toDateString()) return clock(time);
  return `${time.toLocaleDateString("en", { month: "short", day: "numeric" })} ${clock(time)}`;
}

/** A line of such a list: the time, and words of which none is HTML. */
export const line = (time, ...words) => element("li", {}, element("time", { text: time ? timeText(new Date(time)) : "history" }), element("span", {}, ...words));

/** The lists that were measured in this frame. Each measurement forces a layout of the page. */
const measured = new Set();

/** Keeps the end in sight for a reader who is there. Call it before adding a line. */
export function keepEndInView(list) {
  if (!measured.has(list)) {
    measured.add(list);
    const atEnd = list.scrollHeight - list.scrollTop - list.clientHeight < 24;
    requestAnimationFrame(() => {
      measured.delete(list);
      if (atEnd) list.scrollTop = list.scrollHeight;
    });
  }
}
