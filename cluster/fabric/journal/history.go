package journal

import (
	"cmp"
	"context"
	"slices"
	"time"

	"hawser/cluster/fabric/streams"
	"hawser/proto/cause"
	clusterv1 "hawser/proto/cluster/v1"
)

// SessionRecord is one journal record of a session, together with its segment and the node
// that wrote it.
type SessionRecord struct {
	Segment
	Writer string // ID of the node that wrote the record; normally the connection's own node, unless a peer recorded the connection as lost
	Record *clusterv1.JournalRecord
	Break  cause.Break // why the TCP connection failed; set only in close records
	// Corrected is true if this close record replaces a node_lost record. This happens when
	// other nodes presume that the connection is lost, and the connection's own node later
	// reports the real cause.
	Corrected bool
}

// maxSessionRecords is the maximum number of records returned for one session. If there are
// more records, only the newest are returned.
const maxSessionRecords = 1000

// History holds selected records of the journal.
type History struct {
	Records []SessionRecord // in chronological order
	More    bool            // true if older records were omitted
	Since   time.Time       // the time of the oldest batch that was read; zero if there was none
}

// SessionHistory returns the journal records of a session in chronological order. The
// boolean result reports whether older records were omitted. It reads back to the session's first
// connection. SessionHistory blocks like Audit and returns the same errors.
func (j *Journal) SessionHistory(ctx context.Context, tenant, session string) (found []SessionRecord, more bool, err error) {
	h, err := j.searchBack(ctx, isFirstConnection, func(r *clusterv1.JournalRecord) bool {
		return r.GetSession() == session && r.GetTenant() == tenant
	})
	return h.Records, h.More, err
}

// UserHistory returns the records of a user's sessions since the given time. If the time is zero, it reads
// back at least to the user's last close record. It blocks like Audit and returns the same errors.
func (j *Journal) UserHistory(ctx context.Context, tenant, user string, since time.Time) (History, error) {
	selects := func(r *clusterv1.JournalRecord) bool { return r.GetUser() == user && r.GetTenant() == tenant }
	if since.IsZero() {
		return j.searchBack(ctx, IsClose, selects)
	}
	return j.readHistory(ctx, streams.Query{From: &since}, selects)
}

// IsClose reports whether h records the end of a connection.
func IsClose(h SessionRecord) bool {
	return h.Record.GetKind() == clusterv1.JournalKind_JOURNAL_KIND_CLOSE
}

func isFirstConnection(h SessionRecord) bool {
	return h.Record.GetKind() == clusterv1.JournalKind_JOURNAL_KIND_OPEN && !h.Record.GetResumed()
}

// searchBack first reads the last firstSearch batches, and then searchGrowth times as many as before.
const firstSearch, searchGrowth = 1024, 8

// searchBack reads ever longer ends of the journal until it finds a record that suffices. Its cost therefore
// depends on the age of that record rather than on the size of the journal.
func (j *Journal) searchBack(
	ctx context.Context, suffices func(SessionRecord) bool, selects func(*clusterv1.JournalRecord) bool,
) (History, error) {
	extent, _ := j.Extent(ctx) // without a leader, the replicas can still serve the whole journal
	for n := uint64(firstSearch); extent.First+2*n < extent.Last; n *= searchGrowth {
		h, err := j.readHistory(ctx, streams.Query{Seq: extent.Last - n}, selects)
		if err != nil || h.More || slices.ContainsFunc(h.Records, suffices) {
			return h, err
		}
	}
	return j.readHistory(ctx, streams.Query{Seq: 1}, selects)
}

// readHistory returns the selected records from the position in the given query on.
func (j *Journal) readHistory(
	ctx context.Context, from streams.Query, selects func(*clusterv1.JournalRecord) bool,
) (History, error) {
	var found []SessionRecord
	var more bool
	var since time.Time
	breaks := make(map[connKey]cause.Break) // TCP failures of the selected connections
	amended := make(map[connKey]*clusterv1.JournalRecord)
	err := j.scanLimited(ctx, from, func(b *storedBatch) error {
		if since.IsZero() {
			since = time.UnixMilli(b.batch.GetTimeMs())
		}
		segment := Segment{b.batch.GetNode(), b.batch.GetIncarnation()}
		for _, r := range slices.Concat(b.batch.GetRecords(), b.batch.GetSignIns()) {
			if selects(r) {
				found = append(found, SessionRecord{Segment: segment, Writer: b.batch.GetWriter(), Record: r})
				c := connKey{segment, r.GetConn()}
				breaks[c] = max(breaks[c], cause.BreakNone) // a TCP failure may be recorded before the close record
			}
		}
		for _, one := range b.batch.GetBreaks() {
			c := connKey{segment, one.GetConn()}
			if _, ours := breaks[c]; ours {
				breaks[c] = cause.BreakNumber(one.GetTcp())
			}
		}
		for prior, r := range amendingRecords(b.batch) {
			if selects(r) {
				amended[prior] = r
			}
		}
		if len(found) > 2*maxSessionRecords {
			found, more = slices.Clone(found[len(found)-maxSessionRecords:]), true
		}
		return nil
	})
	for i, h := range found {
		if IsClose(h) {
			found[i].Break = breaks[connKey{h.Segment, h.Record.GetConn()}]
		}
	}
	found = amendHistory(found, amended)
	// Nodes write concurrently, so stream order is not chronological.
	slices.SortStableFunc(found, func(a, b SessionRecord) int {
		return cmp.Compare(a.Record.GetTimeMs(), b.Record.GetTimeMs())
	})
	if len(found) > maxSessionRecords {
		found, more = found[len(found)-maxSessionRecords:], true
	}
	return History{found, more, since}, err
}
