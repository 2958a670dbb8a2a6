package embedded

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/streams"
	"hawser/tests/testkit"
)

const poweredStream = "HW_hw_S"

// A poweredServer is a server whose store a test can damage between two runs.
type poweredServer struct {
	*Server
	t       *testing.T
	options Options
	js      jetstream.JetStream
	stop    func()
}

func startPowered(t *testing.T, options Options) *poweredServer {
	options.Prefix, options.SyncInterval = "hw", 50*time.Millisecond
	p := &poweredServer{t: t, options: options}
	p.start()
	return p
}

// startFilled returns a standalone server whose stream has three messages.
func startFilled(t *testing.T) *poweredServer {
	options := soleOptions(t.TempDir())
	options.Cluster = Cluster{}
	p := startPowered(t, options)
	fillStream(t, p.js, poweredStream, jetstream.FileStorage)
	return p
}

func (p *poweredServer) check(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

func (p *poweredServer) start() {
	p.Server, p.js = startWithClient(p.t, p.options)
	p.stop = p.Close
	p.run(p.witnessLoop)
	p.run(func(ctx context.Context) { p.diskLoop(ctx, noReader{}) })
}

type noReader struct{}

func (noReader) Invalidate()    {}
func (noReader) Verified() bool { return true }
func (noReader) Wake()          {}

// run runs one of the server's loops until the server is stopped.
func (p *poweredServer) run(loop func(context.Context)) {
	ctx, cancel := context.WithCancel(p.t.Context())
	var running sync.WaitGroup
	running.Go(func() { loop(ctx) })
	p.t.Cleanup(running.Wait)
	stop := p.stop
	p.stop = func() { cancel(); running.Wait(); stop() }
}

// kill stops the server, and leaves the marker as a killed process does.
func (p *poweredServer) kill() {
	p.durability.mu.Lock()
	p.durability.syncer = nil
	p.durability.mu.Unlock()
	p.stop()
}

// saveStore copies the store of a stopped server.
func (p *poweredServer) saveStore() (restore func()) {
	saved := filepath.Join(p.t.TempDir(), "store")
	p.check(os.CopyFS(saved, os.DirFS(p.store.dir)))
	return func() { p.check(errors.Join(os.RemoveAll(p.store.dir), os.Rename(saved, p.store.dir))) }
}

// reboot makes the marker, if there is one, name the cache of an earlier boot.
func (p *poweredServer) reboot() {
	if text, err := os.ReadFile(p.durability.marker.path); err == nil {
		p.check(os.WriteFile(p.durability.marker.path, append([]byte("earlier"), text...), 0o600))
	}
}

func (p *poweredServer) losePower() { p.kill(); p.reboot() }

// info returns what the stream's leader reports. The inquiry may be nil.
func (p *poweredServer) info(inquiry *streams.Inquiry) (info *jetstream.StreamInfo) {
	p.t.Helper()
	keeper := streams.Keeper{
		Name:         poweredStream,
		API:          func() jetstream.JetStream { return p.js },
		IsLeader:     func() bool { return false },
		Want:         func(have jetstream.StreamConfig) jetstream.StreamConfig { return have },
		ReplicaCount: 1,
		Inquiry:      inquiry,
	}
	// An inquiry may itself wait 30 s for a late proof.
	testkit.Within(p.t, time.Minute, "the stream responds", func() bool {
		ctx, cancel := context.WithTimeout(p.t.Context(), streams.CheckTimeout)
		defer cancel()
		info, _ = keeper.Reconcile(ctx, time.Now())
		return info != nil
	})
	return info
}

// epoch returns the epoch as a node sees it at its first check.
func (p *poweredServer) epoch() string {
	return p.info(&streams.Inquiry{Prefix: "hw", Log: quietLog, IsReader: true}).Config.Metadata[streams.MetadataEpoch]
}

func (p *poweredServer) awaitReview() {
	p.t.Helper()
	testkit.Eventually(p.t, "the loss is accounted for", func() bool { return p.durability.marker.pendingLoss() == "" })
}

func (p *poweredServer) blockFile() string {
	return filepath.Join(p.store.streamBlocksDir(poweredStream), "1"+blockSuffix)
}

func TestOnlyPowerLossEndsEpoch(t *testing.T) {
	for _, c := range []struct {
		name   string
		end    func(*poweredServer)
		isLoss bool
	}{
		{"killed", (*poweredServer).kill, false},
		{"clean reboot", func(p *poweredServer) { p.stop(); p.reboot() }, false},
		{"power loss", (*poweredServer).losePower, true},
		{"stopped after a loss", func(p *poweredServer) { p.losePower(); p.start(); p.stop() }, true},
		{"killed after a loss", func(p *poweredServer) { p.losePower(); p.start(); p.kill() }, true},
		{"converted after a loss", func(p *poweredServer) { p.losePower(); p.options.Cluster = soleOptions("").Cluster }, true},
		{"damaged marker", func(p *poweredServer) { p.kill(); p.check(os.Truncate(p.durability.marker.path, 0)) }, true},
		{"failed sync", func(p *poweredServer) {
			p.durability.syncer.syncPath = func(string) error { return errors.New("input/output error") }
			p.stop()
			p.reboot()
		}, true},
		{"every write is synced", func(p *poweredServer) {
			p.stop()
			p.options.SyncInterval = 0
			p.start()
			p.run(p.syncLoop)
			testkit.Eventually(p.t, "the marker is gone", func() bool { return readMarker(p.store).written == "" })
			p.losePower()
		}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := startFilled(t)
			c.end(p)
			p.start()
			if first, second := p.epoch(), p.epoch(); (first != "") != c.isLoss || second != first {
				t.Errorf("got the epochs %q and %q, want one new epoch: %v", first, second, c.isLoss)
			}
		})
	}
}

func TestUnusedStreamIsReviewed(t *testing.T) {
	p := startFilled(t)
	fillStream(t, p.js, "BACKEND", jetstream.FileStorage)
	p.losePower()
	p.start()
	p.awaitReview()
	if p.info(nil).Config.Metadata[streams.MetadataEpoch] == "" {
		t.Error("the server has forgotten its loss, but the stream has its old epoch")
	}
	foreign, err := p.js.Stream(t.Context(), "BACKEND")
	p.check(err)
	if got := foreign.CachedInfo().Config.Metadata[streams.MetadataEpoch]; got != "" {
		t.Errorf("a backend's stream has the epoch %q, want none", got)
	}
}

func TestLossIsAnnounced(t *testing.T) {
	p := startFilled(t)
	p.losePower()
	p.Server, p.js = startWithClient(t, p.options)
	var announcements []*nats.Subscription
	for _, subject := range []string{streams.LossSubject("hw"), streams.RenewalSubject("hw")} {
		announcements = append(announcements, must(p.js.Conn().SubscribeSync(subject)))
	}
	p.check(p.js.Conn().Flush())
	p.run(p.witnessLoop)
	for _, subscription := range announcements {
		must(subscription.NextMsg(testkit.Patience))
	}
}

func TestZeroedTailKeepsSyncedMessages(t *testing.T) {
	p := startFilled(t)
	p.check(p.js.DeleteStream(t.Context(), poweredStream))
	_, err := p.js.CreateStream(t.Context(), jetstream.StreamConfig{Name: poweredStream})
	p.check(err)
	p.stop()
	index := filepath.Join(p.store.streamBlocksDir(poweredStream), indexName)
	ofEmptyStream, err := os.ReadFile(index)
	p.check(err)
	p.start()
	p.publish("synced", 3)
	p.losePower()
	p.check(errors.Join(os.WriteFile(index, ofEmptyStream, 0o600), os.Truncate(p.blockFile(), 4096)))
	p.start()
	if got := p.info(nil).State.Msgs; got != 3 {
		t.Errorf("got %d messages, want 3", got)
	}
}

// publish stores messages with distinct IDs, and returns the last sequence number.
func (p *poweredServer) publish(label string, count int) (last uint64) {
	p.t.Helper()
	for i := range count {
		testkit.Eventually(p.t, "a message is stored", func() bool {
			ack, err := p.js.Publish(p.t.Context(), poweredStream, nil, jetstream.WithMsgID(fmt.Sprint(label, i)))
			if err == nil {
				last = ack.Sequence
			}
			return err == nil
		})
	}
	return last
}

func TestWritesAreSynced(t *testing.T) {
	p := startPowered(t, soleOptions(t.TempDir()))
	var synced sync.Map // the size of each file at its last sync
	p.durability.syncer.syncPath = func(path string) error {
		info, err := os.Stat(path)
		if err == nil {
			synced.Store(path, info.Size())
		}
		return err
	}
	awaitSync := func(pattern string) {
		testkit.Eventually(t, pattern+" is synced", func() bool {
			files, _ := filepath.Glob(pattern)
			return len(files) > 0 && !slices.ContainsFunc(files, func(path string) bool {
				size, _ := synced.Load(path)
				info, err := os.Stat(path)
				return err != nil || size != info.Size()
			})
		})
	}
	log := filepath.Join(p.store.logBlocksDir(metaGroup), "*"+blockSuffix)
	p.run(p.syncLoop)
	awaitSync(log)
	fillStream(t, p.js, poweredStream, jetstream.FileStorage)
	awaitSync(log)
	awaitSync(p.blockFile())
	p.publish("more", 1)
	awaitSync(p.blockFile())
}

func TestIdleStreamIsNotExamined(t *testing.T) {
	var w changeWatch
	var got []int
	for _, seq := range []uint64{0, 0, 0, 1, 1, 1} {
		got = append(got, len(w.next(map[string][2]uint64{"S": {seq}})))
	}
	if want := []int{1, 1, 0, 1, 1, 0}; !slices.Equal(got, want) {
		t.Errorf("got %v examinations, want %v", got, want)
	}
}
