package embedded

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/streams"
	"hawser/proto/support/conditions"
	"hawser/proto/support/ticks"
)

// A standalone store is converted to the store of a sole server in three steps:
//
//  1. A private server creates every stream and consumer, without messages, in a staging
//     directory. This records them in JetStream's Raft log, which a standalone store lacks.
//  2. The files of the standalone store are linked into the staging directory.
//  3. The staging directory is renamed to become the clustered store.
//
// The standalone store is not modified before the last step, so an interrupted conversion
// starts again. The renamed directory contains convertedFile until the standalone store has
// been deleted.
const (
	dirStaging    = "nats-converting"
	convertedFile = "hawser.converted"
)

// convertStore converts the standalone store, if the node is alone and now runs a clustered
// server. In all other cases, openStore decides whether the server may start.
func convertStore(ctx context.Context, cfg Options, log *conditions.Log) error {
	if cfg.Cluster.Name == "" {
		return nil
	}
	c := conversion{cfg: cfg, log: log, from: filepath.Join(cfg.StoreDir, dirStandalone),
		to: filepath.Join(cfg.StoreDir, dirCluster), staging: filepath.Join(cfg.StoreDir, dirStaging)}
	if _, err := os.Stat(c.marker()); err != nil {
		if !c.isNeeded() {
			return nil
		}
		if err := c.run(ctx); err != nil {
			return fmt.Errorf("fabric: cannot convert the NATS store %s for use in a cluster; the store is unchanged, so the node still starts without nats.cluster_listen: %w", c.from, err)
		}
	}
	if err := c.finish(); err != nil {
		return fmt.Errorf("fabric: converted the NATS store, but cannot delete the old store: %w", err)
	}
	return nil
}

// A conversion holds the directories of one attempt to convert a store.
type conversion struct {
	cfg               Options
	log               *conditions.Log
	from, to, staging string
}

func (c conversion) marker() string {
	return filepath.Join(c.to, server.JetStreamStoreDir, convertedFile)
}

// isNeeded reports whether only the standalone store has streams, and the operator has not
// chosen to start without them.
func (c conversion) isNeeded() bool {
	source, _ := readStamp(c.from) // openStore reports the errors
	target, _ := readStamp(c.to)
	old, _ := hasStreams(c.from)
	current, err := hasStreams(c.to)
	return c.cfg.Alone && !c.cfg.AcceptFreshStore && source.mode == modeStandalone && target.accepted == "" && old && !current && err == nil
}

func (c conversion) run(ctx context.Context) error {
	began := time.Now()
	source, err := openStore(Config{StoreDir: c.cfg.StoreDir})
	if err != nil {
		return err
	}
	defer source.release()
	found, err := readStreams(c.from)
	if err != nil {
		return err
	}
	if err := os.RemoveAll(c.staging); err != nil {
		return err
	}
	if err := c.declare(ctx, found); err != nil {
		return err
	}
	staged := filepath.Join(c.staging, dirCluster, server.JetStreamStoreDir)
	for _, s := range found {
		if err := linkStream(s.dir, filepath.Join(staged, server.DEFAULT_GLOBAL_ACCOUNT, "streams", s.Name)); err != nil {
			return err
		}
	}
	if err := carryLoss(source, c.to); err != nil {
		return err
	}
	if err := c.commit(staged); err != nil {
		return err
	}
	c.log.Info("converted the standalone NATS store for use in a cluster", "streams", len(found), "took", time.Since(began).Round(time.Millisecond))
	return nil
}

// declare creates the streams and their consumers in the staging directory.
func (c conversion) declare(ctx context.Context, found []storedStream) error {
	private := &Server{log: c.log, clustered: true, secret: rand.Text(), cfg: Options{NodeID: c.cfg.NodeID, Token: rand.Text(), Config: Config{
		Listen: "127.0.0.1:0", ServerName: c.cfg.ServerName, JetStream: true, StoreDir: c.staging, Alone: true, SyncInterval: time.Minute,
		MaxMemoryBytes: c.cfg.MaxMemoryBytes, MaxStoreBytes: c.cfg.MaxStoreBytes, Cluster: Cluster{Name: c.cfg.Cluster.Name, Listen: "127.0.0.1:0"}}}}
	defer private.Close()
	var err error
	if private.store, err = openStore(private.cfg.Config); err != nil {
		return err
	}
	if err := private.start(ctx); err != nil {
		return err
	}
	connection, err := private.connectUser()
	if err != nil {
		return err
	}
	defer connection.Close()
	for _, s := range found {
		if err := declareStream(ctx, connection, s); err != nil {
			return fmt.Errorf("stream %s: %w", s.Name, err)
		}
	}
	return nil
}

func declareStream(ctx context.Context, connection *nats.Conn, s storedStream) error {
	config := s.StreamConfig
	config.Sealed = false // a sealed stream cannot be created
	created, err := createStream(ctx, connection, config)
	if err != nil {
		return err
	}
	for _, consumer := range s.consumers {
		consumer.ConsumerConfig.Name = consumer.Name
		request := server.CreateConsumerRequest{Stream: s.Name, Config: consumer.ConsumerConfig}
		if err := callJetStream(ctx, connection, fmt.Sprintf("$JS.API.CONSUMER.CREATE.%s.%s", s.Name, consumer.Name), request, new(server.JSApiConsumerCreateResponse)); err != nil {
			return fmt.Errorf("consumer %s: %w", consumer.Name, err)
		}
	}
	config.Sealed = s.Sealed
	config.Metadata = streams.MarkCarried(config.Metadata, created, streams.OriginalCreation(s.Created, config.Metadata))
	return callJetStream(ctx, connection, fmt.Sprintf(server.JSApiStreamUpdateT, s.Name), config, new(server.JSApiStreamUpdateResponse))
}

// createStream creates a stream on a sole server and returns its creation time. It retries
// while the server has not registered itself as a place for streams yet.
func createStream(ctx context.Context, connection *nats.Conn, config server.StreamConfig) (time.Time, error) {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	for {
		var response server.JSApiStreamCreateResponse
		err := callJetStream(ctx, connection, fmt.Sprintf(server.JSApiStreamCreateT, config.Name), config, &response)
		if err == nil {
			return response.Created, nil
		}
		if !server.IsNatsErr(err, server.JSClusterNoPeersErrF, server.JSClusterNotAvailErr) || !ticks.Sleep(ctx, campaignInterval) {
			return time.Time{}, err
		}
	}
}

// commit flushes the staged store to disk and moves it into place.
func (c conversion) commit(staged string) error {
	if err := os.WriteFile(filepath.Join(staged, convertedFile), nil, 0o600); err != nil {
		return err
	}
	err := filepath.WalkDir(staged, func(path string, _ fs.DirEntry, err error) error { return errors.Join(err, syncPath(path)) })
	if err != nil {
		return err
	}
	if err := os.MkdirAll(c.to, 0o700); err != nil {
		return err
	}
	if err := writeStamp(c.to, stamp{mode: modeCluster + c.cfg.Cluster.Name}); err != nil {
		return err
	}
	target := filepath.Join(c.to, server.JetStreamStoreDir)
	if err := os.RemoveAll(target); err != nil { // it has no streams
		return err
	}
	return os.Rename(staged, target)
}

// finish deletes the standalone store, which shares its files with the clustered store.
func (c conversion) finish() error {
	if err := errors.Join(syncPath(c.to), syncPath(c.cfg.StoreDir)); err != nil {
		return err
	}
	if err := errors.Join(os.RemoveAll(c.from), os.RemoveAll(c.staging), syncPath(c.cfg.StoreDir)); err != nil {
		return err
	}
	return os.Remove(c.marker())
}

// A storedStream describes a stream as nats-server has saved it.
type storedStream struct {
	server.FileStreamInfo
	dir       string
	consumers []server.FileConsumerInfo
}

// readStreams returns the streams in a store, without starting a server.
func readStreams(store string) (all []storedStream, err error) {
	for _, dir := range streamDirs(store) {
		s := storedStream{dir: dir}
		if err := readJSON(filepath.Join(dir, server.JetStreamMetaFile), &s.FileStreamInfo); err != nil {
			return nil, err
		}
		files, _ := filepath.Glob(filepath.Join(escapeGlob(dir), "obs", "*", server.JetStreamMetaFile)) // the pattern is valid
		s.consumers = make([]server.FileConsumerInfo, len(files))
		for i, file := range files {
			if err := readJSON(file, &s.consumers[i]); err != nil {
				return nil, err
			}
			s.consumers[i].Name = filepath.Base(filepath.Dir(file))
		}
		all = append(all, s)
	}
	return all, nil
}

func readJSON(path string, into any) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(text, into); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

// linkStream gives an empty stream the messages and the consumer positions of another stream.
// The empty stream keeps its own configuration files.
func linkStream(from, to string) error {
	if err := os.RemoveAll(filepath.Join(to, "msgs")); err != nil {
		return err
	}
	return fs.WalkDir(os.DirFS(from), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir():
			return os.MkdirAll(filepath.Join(to, name), 0o700)
		case entry.Name() == server.JetStreamMetaFile || entry.Name() == server.JetStreamMetaFileSum:
			return nil
		}
		return linkOrCopy(filepath.Join(from, name), filepath.Join(to, name))
	})
}

// linkOrCopy replaces a file with a hard link, or with a copy if the file system has no links.
func linkOrCopy(from, to string) error {
	if err := os.RemoveAll(to); err != nil {
		return err
	}
	if os.Link(from, to) == nil {
		return nil
	}
	source, err := os.Open(from)
	if err != nil {
		return err
	}
	defer source.Close()
	target, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(target, source)
	return errors.Join(err, target.Close())
}

// syncPath flushes a file or a directory to disk.
func syncPath(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
