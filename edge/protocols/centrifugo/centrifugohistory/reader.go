package centrifugohistory

import (
	"cmp"
	"errors"
	"math"
	"slices"

	clientv1 "hawser/proto/client/v1"
)

// maxPage is the largest number of publications in a page; see clientv1.GetHistory.
const maxPage = 1000

// Errors of a request.
var (
	ErrBeforeStart   = errors.New("no publication precedes offset 0")
	ErrUnrecoverable = errors.New("publications after this position are no longer available")
)

// Request selects publications.
type Request struct {
	Channel string
	// Limit is the largest number of publications. A negative limit selects all of them.
	Limit int32
	// Since, if not nil, is the exclusive start of the result. An empty incarnation means the current one.
	Since *clientv1.Position
	// Reverse reads toward older publications.
	Reverse bool
}

// Reader reads the publications that one request selects. Its first query finds the end of the
// channel, and it returns no later publications. A caller can therefore continue from End without
// missing or repeating a publication, and a busy channel cannot prolong the read.
type Reader struct {
	Request Request
	// End is the end of the channel. Add sets it from the first page. A caller can also set it, to
	// restore a Reader that has not returned any publications yet.
	End *clientv1.Position

	count int // the publications that Add has returned
}

// Start returns the first query.
func (r *Reader) Start() (*clientv1.GetHistory, error) {
	q := r.Request
	if q.Reverse && q.Since != nil && q.Since.Seq == 0 {
		return nil, ErrBeforeStart
	}
	first := &clientv1.GetHistory{Channel: q.Channel, Newest: true, Limit: 1}
	if r.startsAtEnd() {
		first.Limit = uint32(min(r.countMissing(), maxPage))
	}
	return first, nil
}

// Add takes the response to the latest query. It returns the next publications of the result, in
// the requested order, and the next query, which is nil if the result is complete. It does not
// modify the page.
func (r *Reader) Add(page *clientv1.History) ([]*clientv1.Publication, *clientv1.GetHistory, error) {
	epoch, isFirst := page.GetPosition().GetIncarnation(), r.End == nil
	if isFirst {
		r.End = &clientv1.Position{Seq: page.GetPosition().GetSeq()}
	}
	if page.GetGap() || cmp.Or(r.Request.Since.GetIncarnation(), r.End.Incarnation, epoch) != epoch {
		return nil, nil, ErrUnrecoverable
	}
	r.End.Incarnation = epoch
	if isFirst && !r.startsAtEnd() {
		return nil, r.queryFirstPage(), nil
	}
	isLater := func(p *clientv1.Publication) bool { return p.GetSeq() > r.End.Seq }
	selected := slices.DeleteFunc(slices.Clone(page.GetPublications()), isLater)
	if r.Request.Reverse {
		slices.Reverse(selected)
	}
	r.count += len(selected)
	return selected, r.queryNextPage(page), nil
}

// startsAtEnd reports whether the page that reveals the end of the channel is also part of the result.
func (r *Reader) startsAtEnd() bool {
	return r.Request.Reverse && r.Request.Since == nil && r.Request.Limit != 0
}

func (r *Reader) countMissing() int {
	if r.Request.Limit < 0 {
		return math.MaxInt
	}
	return int(r.Request.Limit) - r.count
}

func (r *Reader) queryFirstPage() *clientv1.GetHistory {
	q := &clientv1.GetHistory{Channel: r.Request.Channel, Limit: uint32(min(r.countMissing(), maxPage))}
	switch offset := r.Request.Since.GetSeq(); {
	case q.Limit == 0:
		return nil
	case r.Request.Reverse:
		q.Before = &clientv1.Position{Incarnation: r.End.Incarnation, Seq: min(offset, r.End.Seq+1)}
	case offset == 0: // the page starts with the oldest retained publication
	case offset >= r.End.Seq:
		return nil
	default:
		q.Since = &clientv1.Position{Incarnation: r.End.Incarnation, Seq: offset}
	}
	return q
}

// queryNextPage asks for at most twice as many publications as the last page had. A backward page
// reads as many publications as its limit allows, and then keeps only those that fit its size.
func (r *Reader) queryNextPage(last *clientv1.History) *clientv1.GetHistory {
	limit := min(r.countMissing(), maxPage, 2*len(last.GetPublications()))
	q := &clientv1.GetHistory{Channel: r.Request.Channel, Limit: uint32(limit)}
	switch {
	case limit <= 0:
		return nil
	case r.Request.Reverse && last.GetEarlier() != nil:
		q.Before = last.GetEarlier()
	case !r.Request.Reverse && last.GetMore() && last.GetPosition().GetSeq() < r.End.Seq:
		q.Since = last.GetPosition()
	default:
		return nil
	}
	return q
}
