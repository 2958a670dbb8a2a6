package embedded

import (
	"cmp"
	"errors"
	"io/fs"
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
	// idleMeasureEvery is the interval between measurements of the files of an unchanged stream. They
	// can still shrink, for example when the server shortens the Raft log.
	idleMeasureEvery = 5 * time.Second
)

// fileStreams returns the streams that the server stores on disk, sorted by name.
func fileStreams(s *server.Server) ([]server.StreamDetail, error) {
	account, err := s.JszAccount(&server.JSzOptions{
		Account:    server.DEFAULT_GLOBAL_ACCOUNT,
		Streams:    true,
		Config:     true,
		RaftGroups: true,
	})
	if err != nil {
		return nil, err
	}
	all := slices.DeleteFunc(account.Streams, func(s server.StreamDetail) bool {
		return s.Config.Storage != server.FileStorage
	})
	slices.SortFunc(all, func(a, b server.StreamDetail) int { return strings.Compare(a.Name, b.Name) })
	return all, nil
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
	if now.Sub(m.changedAt) < settleTime || now.Sub(m.measuredAt) >= idleMeasureEvery {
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
