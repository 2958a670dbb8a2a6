package client

import (
	"context"
	"errors"
	"fmt"
	"iter"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/names"
)

// MaxPage is the maximum number of publications in a page of history.
const MaxPage = 1000

// HistoryQuery selects part of a channel's history. The zero value selects the oldest 100
// retained publications.
type HistoryQuery struct {
	// Since selects the publications after the given position, which may come from a Page,
	// a Subscription or a Gap. If Since is nil, the page starts at the oldest retained
	// publication.
	Since *Position
	// Newest selects the newest publications instead of the oldest. It cannot be combined
	// with the Since field.
	Newest bool
	// Limit is the maximum number of publications in a page, from 1 to MaxPage. The default
	// is 100. The server also limits a page to about 128 KiB.
	Limit int
	// Filter removes publications whose tags do not match. The filter is applied after
	// Limit, so a page may contain fewer than Limit publications.
	Filter Filter
	// Before selects the newest publications that precede the given position, which is
	// usually Page.Earlier from another page. Setting this field implies Newest, and it
	// cannot be combined with the Since field.
	Before *Position
}

// Page is one page of a channel's history.
type Page struct {
	// Publications is sorted by Seq. These publications are not counted in Stats.
	Publications []Publication
	// Position is the position of the last publication. Use it as HistoryQuery.Since to
	// read the next page.
	Position Position
	// More reports whether there are more publications after Position.
	More bool
	// Gap is true if publications between HistoryQuery.Since and the start of the page may
	// have been lost. The page then starts at the oldest publication still retained. If
	// HistoryQuery.Before was set, Gap indicates that the history's epoch has changed.
	Gap bool
	// Earlier is set if the query used HistoryQuery.Newest or HistoryQuery.Before and older
	// publications may exist. Use it as HistoryQuery.Before to read the previous page. This
	// field can be set even if a filter left the page empty.
	Earlier *Position
	// Truncated is true if the page starts with the oldest retained publication and older
	// publications have been removed.
	Truncated bool
}

// History reads one page of a channel's history. The client must be allowed to subscribe to
// the channel. It needs an active subscription only if a hook authorizes the channel.
//
// History returns an *Error with code 404 if the channel has no history. The code is 503 if
// the history is temporarily unavailable. Other errors are the same as for Publish. A
// failed read is safe to retry.
func (c *Client) History(ctx context.Context, channel string, q HistoryQuery) (Page, error) {
	if err := names.CheckChannel(channel); err != nil {
		return Page{}, fmt.Errorf("client: history: %w", err)
	}
	if q.Limit < 0 || q.Limit > MaxPage {
		return Page{}, fmt.Errorf("client: history: invalid Limit %d: must be between 1 and %d, or 0 for the default of 100", q.Limit, MaxPage)
	}
	if q.Newest && q.Since != nil {
		return Page{}, fmt.Errorf("client: history: HistoryQuery.Newest and HistoryQuery.Since cannot both be set")
	}
	if q.Before != nil && q.Since != nil {
		return Page{}, errors.New("client: history: HistoryQuery.Before and HistoryQuery.Since cannot both be set")
	}
	filter, err := q.Filter.compile()
	if err != nil {
		return Page{}, fmt.Errorf("client: history: %w", err)
	}
	m, err := c.call(ctx, &clientv1.ClientMessage{Body: &clientv1.ClientMessage_History{History: &clientv1.GetHistory{
		Channel: channel, Since: q.Since.proto(), Limit: uint32(q.Limit), Filter: filter,
		Before: q.Before.proto(), Newest: q.Newest}}})
	if err != nil {
		return Page{}, err
	}
	return pageOf(m.GetHistory()), nil
}

// Pages returns an iterator that reads pages until it reaches the end of the channel's
// history. If q.Before is set, it reads backward to the oldest page. If only q.Newest is
// set, it yields a single page. The iterator stops after the first error, which it yields
// with a zero Page.
//
//	for page, err := range c.Pages(ctx, "news", client.HistoryQuery{Since: &position}) { … }
func (c *Client) Pages(ctx context.Context, channel string, q HistoryQuery) iter.Seq2[Page, error] {
	return func(yield func(Page, error) bool) {
		for {
			page, err := c.History(ctx, channel, q)
			switch {
			case !yield(page, err) || err != nil:
				return
			case q.Before != nil && page.Earlier != nil:
				q.Before = page.Earlier
			case q.Before == nil && !q.Newest && page.More:
				q.Since = &page.Position
			default:
				return
			}
		}
	}
}

func pageOf(h *clientv1.History) Page {
	page := Page{More: h.GetMore(), Gap: h.GetGap(), Earlier: positionOf(h.GetEarlier()), Truncated: h.GetTruncated()}
	if p := positionOf(h.GetPosition()); p != nil {
		page.Position = *p
	}
	for _, p := range h.GetPublications() {
		page.Publications = append(page.Publications, publicationOf(p))
	}
	return page
}
