import { usageError } from "./errors.js";
import { compileFilter } from "./filter.js";
import { toPublication, type Publication } from "./publication.js";
import { checkName, describe, readOptions, readPosition } from "./values.js";
import { toPosition, type Filter, type GetHistory, type History, type Position } from "./wire.js";

/** Publications that a page has at most. */
export const MAX_PAGE = 1_000;

/** Which part of a channel's history is wanted; empty: the oldest 100 publications that are kept. */
export interface HistoryQuery {
  /** What came after it, as of a page, a subscription or a gap. Default: from the oldest that is kept. */
  since?: Position | undefined;
  /** The newest instead of the oldest; not with `since`. */
  newest?: boolean | undefined;
  /** Selects the newest publications before this position, usually the `earlier` of a page. It cannot be combined with `since`. */
  before?: Position | undefined;
  /** Publications at most, 1 to 1000. Default 100. The server also ends a page at about 128 KiB. */
  limit?: number | undefined;
  /** Of the page, only publications whose tags fit. */
  filter?: Filter | undefined;
}

/** A part of a channel's history. */
export interface HistoryPage<T = unknown> {
  /** In the order of their `seq`. */
  readonly publications: readonly Publication<T>[];
  /** Of the last publication: `since` of the next page. */
  readonly position: Position;
  /** Present on a page of `newest` or `before` if the channel may retain older publications. Pass it as `before` to read them. */
  readonly earlier?: Position;
  /** There was more behind `position`. */
  readonly more: boolean;
  /** Something between `since` and the first publication is lost, or may be: the page begins with the oldest that is kept behind it. With `before`: the stream has been replaced. */
  readonly gap: boolean;
  /** Present if the page starts with the oldest retained publication and older publications have been removed. */
  readonly truncated?: boolean;
}

/**
 * @internal The command for a page.
 *
 * @throws HawserError `usage`, naming what cannot work.
 */
export function toGetHistory(channel: string, query: HistoryQuery | undefined): GetHistory {
  checkName("history", "channel", channel);
  const { newest, limit, ...rest } = readOptions("history: the query", query);
  const since = readPosition("history: since", rest.since);
  const before = readPosition("history: before", rest.before);
  if (since && (newest || before)) throw usageError(`history: ${before ? "before" : "newest"} and since cannot be combined`);
  checkLimit("history: limit", limit, MAX_PAGE);
  return { channel, ...(since && { since }), ...(before && { before }), ...(limit && { limit }), ...(newest && { newest: true }), ...compileFilter(rest.filter).toMember() };
}

/** @internal @throws HawserError `usage` unless `limit` is absent or an integer from 1 to `most`. */
export function checkLimit(name: string, limit: number | undefined, most = Infinity): void {
  if (limit === undefined || limit === null || (Number.isSafeInteger(limit) && limit >= 1 && limit <= most)) return;
  throw usageError(`${name} ${describe(limit)}: must be ${most === Infinity ? "an integer of at least 1" : `between 1 and ${most}`}`);
}

/** @internal Its answer. */
export function toPage<T>(channel: string, { publications = [], position, earlier, more = false, gap = false, truncated }: Partial<History>): HistoryPage<T> {
  return {
    publications: publications.map((p) => toPublication<T>(channel, p)),
    position: toPosition(position ?? {})!,
    ...(earlier && { earlier: toPosition(earlier)! }),
    more,
    gap,
    ...(truncated && { truncated }),
  };
}
