package embedded

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/nats-io/nats-server/v2/server"
)

// A message that the limit per subject has displaced stays in its file, so a rebuilt index contains it again.
// nats-server 2.15.3 then applies the limits of the whole stream before the limit per subject (see
// newFileStoreWithCreatedAndMode), and the displaced messages push out retained ones.
//
// Before JetStream starts, a private server therefore rebuilds the indexes of such streams. Its streams have only the
// limit per subject, and their directories of records are symbolic links into the store. The store's own configuration
// files never change, so the procedure can be interrupted at any point, and leaves nothing that a later start must undo.

// dirReindexing is the private server's directory in the store.
const dirReindexing = "hawser.reindexing"

// reindexFailedMessage is logged if JetStream starts although rebuildIndexes has failed.
const reindexFailedMessage = "cannot rebuild the indexes of the NATS store; NATS may remove the oldest history, " +
	"and clients that have missed it are told of a gap"

// A cut describes the files that a server has cut off at an invalid record while it opened a stream.
type cut struct {
	isMade   bool
	isDamage bool // no interrupted write explains it
}

// cutOf must be called before the replica stores a message.
func cutOf(r Replica) cut {
	isMade := r.reportedLosses().isTruncated
	return cut{isMade: isMade, isDamage: isMade && !r.mayBeTorn()}
}

// rebuildIndexes gives a current index to each stream that could otherwise lose messages. JetStream must not be running.
func (e *Server) rebuildIndexes() error {
	scratch := filepath.Join(e.store.dir, dirReindexing)
	_ = os.RemoveAll(scratch) // it remains only after a crash; otherwise, linkForReindexing reports the problem
	endangered := e.store.findEndangered()
	if len(endangered) == 0 {
		return nil
	}
	if err := e.linkForReindexing(scratch, endangered); err != nil { // the file system is full, or has no symbolic links
		_ = os.RemoveAll(scratch)
		var errTemp error
		if scratch, errTemp = os.MkdirTemp("", dirReindexing); errTemp == nil {
			errTemp = e.linkForReindexing(scratch, endangered)
		}
		if errTemp != nil {
			return errors.Join(err, errTemp, os.RemoveAll(scratch))
		}
	}
	defer os.RemoveAll(scratch)
	began := time.Now()
	err := e.openAndClose(scratch)
	for _, s := range endangered {
		if !isIndexComplete(s.blocksDir(), s.Name) {
			err = errors.Join(err, fmt.Errorf("the index of stream %s was not saved", s.Name))
		}
	}
	if err == nil {
		e.log.Info("rebuilt the indexes of the NATS store", "streams", len(endangered), "took", time.Since(began).Round(time.Millisecond))
	}
	return err
}

// findEndangered returns the streams whose index nats-server may rebuild, and whose records may exceed a limit.
func (s *store) findEndangered() (endangered []storedStream) {
	for _, dir := range streamDirs(s.dir) {
		stream := storedStream{dir: dir}
		if readJSON(filepath.Join(dir, server.JetStreamMetaFile), &stream.FileStreamInfo) != nil {
			continue // nats-server does not open the stream either, and logs why
		}
		if stream.mayExceedLimits() && !isIndexCurrent(stream.blocksDir(), stream.Name) {
			endangered = append(endangered, stream)
		}
	}
	return endangered
}

func (s storedStream) blocksDir() string { return filepath.Join(s.dir, blocksName) }

// mayExceedLimits reports whether the displaced messages could make nats-server remove other messages.
func (s storedStream) mayExceedLimits() bool {
	if s.MaxMsgsPer <= 0 || s.Discard != server.DiscardOld {
		return false
	}
	size, err := sumBlockBytes(s.blocksDir())
	if err != nil || s.Compression != server.NoCompression {
		return s.MaxBytes > 0 || s.MaxMsgs > 0
	}
	return s.MaxBytes > 0 && size > s.MaxBytes || s.MaxMsgs > 0 && size/recordOverhead > s.MaxMsgs
}

// linkForReindexing creates the private server's store in dir. Its streams have no setting that adds or expires messages.
func (e *Server) linkForReindexing(dir string, all []storedStream) error {
	for _, s := range all {
		config := server.StreamConfig{
			Name: s.Name, Storage: server.FileStorage, MaxMsgsPer: s.MaxMsgsPer, Compression: s.Compression, PersistMode: s.PersistMode,
			Duplicates: 100 * time.Millisecond, // the minimum, because the server reads all messages in this window
		}
		if s.Replicas > 1 && e.cfg.SyncInterval != 0 {
			// A store that writes in place skips the sequence numbers that only its old index has. A replica must
			// instead get these messages from its Raft log.
			config.PersistMode = server.AsyncPersistMode
		}
		linked := (&store{dir: dir}).streamBlocksDir(s.Name)
		target, err := filepath.Abs(s.blocksDir())
		if err == nil {
			err = writeStreamConfig(filepath.Dir(linked), server.FileStreamInfo{Created: s.Created, StreamConfig: config})
		}
		if err == nil {
			err = os.Symlink(target, linked)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// openAndClose runs the private server, which rebuilds the indexes when it starts, and saves them when it stops.
func (e *Server) openAndClose(dir string) error {
	s, err := server.NewServer(&server.Options{
		ServerName: "reindexing", DontListen: true, NoSigs: true, JetStream: true, StoreDir: dir, SyncAlways: e.cfg.SyncInterval == 0,
	})
	if err != nil {
		return err
	}
	defer stopServer(s)
	lines := &serverLog{log: e.log}
	s.SetLoggerV2(lines, false, false, false)
	s.Start()
	if fatal := lines.firstFatal(); fatal != "" {
		return errors.New(fatal)
	}
	if err := checkRunningTypes(s); err != nil {
		return err
	}
	for name, r := range listReplicas(s) {
		if c := cutOf(r); c.isMade {
			e.disk.cuts.Store(name, c)
		}
	}
	return nil
}
