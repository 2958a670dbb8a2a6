package embedded

import (
	"cmp"
	"errors"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats-server/v2/server"
)

// nats-server reports the size of a stream's messages, but not that of its files. hawser therefore
// reads the stream's directories. To keep idle streams cheap, it does so mainly after a change.
const (
	// settleTime is how long after a change a stream's files are still measured each time, because
	// the server writes and removes them in the background.
	settleTime = time.Second
	// The files of an unchanged stream can still shrink, for example when the server shortens the Raft log. The interval
	// between their measurements is a quarter of the time since the last change, within these limits.
	idleMeasureEvery, maxMeasureEvery = 5 * time.Second, time.Minute
)

// A fileStream describes a stream that the server stores on disk.
type fileStream struct {
	server.StreamDetail
	replica Replica
}

// fileStreams returns the streams sorted by name. Server.JszAccount would cost several times as much.
func fileStreams(s *server.Server) (all []fileStream) {
	replicas := listReplicas(s)
	all = make([]fileStream, 0, len(replicas))
	for _, name := range slices.Sorted(maps.Keys(replicas)) {
		r := replicas[name]
		if r.store.Type() != server.FileStorage {
			continue
		}
		detail := server.StreamDetail{Name: name, Config: new(r.config()), State: r.state()}
		if group := r.group(); group != nil {
			detail.RaftGroup = group.Group()
		}
		all = append(all, fileStream{detail, r})
	}
	return all
}

// A meter measures one stream. The zero value is ready to use.
type meter struct {
	state                 [3]uint64 // the stream's first sequence number, last sequence number and size
	changedAt, measuredAt time.Time
	fileBytes, logBytes   int64
}

// measure returns the footprint of a stream. If it also returns an error, the footprint has the
// previous sizes of the files.
func (m *meter) measure(st *store, s *server.StreamDetail, isCompacting bool, now time.Time) (_ Footprint, err error) {
	if state := [3]uint64{s.State.FirstSeq, s.State.LastSeq, s.State.Bytes}; state != m.state || isCompacting {
		m.state, m.changedAt = state, now
	}
	if idle := now.Sub(m.changedAt); idle < settleTime || now.Sub(m.measuredAt) >= min(max(idle/4, idleMeasureEvery), maxMeasureEvery) {
		err = m.measureFiles(st, s, now)
	}
	return Footprint{
		Stream:      s.Name,
		Replicas:    s.Config.Replicas,
		LimitBytes:  s.Config.MaxBytes,
		StoredBytes: int64(s.State.Bytes),
		FileBytes:   m.fileBytes,
		LogBytes:    m.logBytes,
		maxAge:      s.Config.MaxAge,
		oldest:      s.State.FirstTime,
		newest:      s.State.LastTime,
	}, err
}

func (m *meter) measureFiles(st *store, s *server.StreamDetail, now time.Time) error {
	fileBytes, errFiles := sumBlockBytes(st.streamBlocksDir(s.Name))
	logBytes, errLog := int64(0), error(nil)
	if s.RaftGroup != "" {
		logBytes, errLog = sumBlockBytes(st.logBlocksDir(s.RaftGroup))
	}
	if err := cmp.Or(errFiles, errLog); err != nil {
		return err
	}
	m.fileBytes, m.logBytes, m.measuredAt = fileBytes, logBytes, now
	return nil
}

// sumBlockBytes returns the size of the files in dir that hold records. A missing file or directory counts
// as empty, because the server may just have removed it, and a stream with one replica has no Raft log.
func sumBlockBytes(dir string) (total int64, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return 0, err
	}
	for _, entry := range entries {
		if !strings.HasSuffix(entry.Name(), blockSuffix) {
			continue
		}
		switch info, err := entry.Info(); {
		case err == nil:
			total += info.Size()
		case !errors.Is(err, fs.ErrNotExist):
			return 0, err
		}
	}
	return total, nil
}
