package embedded

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/tests/testkit"
)

// A crowded stream retains quietChannels+busyLimit messages, which fit its limits. Its files also have the displaced
// messages of the busy channel, which do not fit.
const quietChannels, busyLimit, displacedPerQuiet = 30, 2, 2

func crowdedConfig(replicas int) jetstream.StreamConfig {
	c := blockedConfig(false, replicas)
	c.MaxMsgsPerSubject = busyLimit
	return c
}

func (p *poweredServer) crowd() {
	p.t.Helper()
	for i := range quietChannels * (1 + displacedPerQuiet) {
		subject := poweredStream + ".a"
		if i%(1+displacedPerQuiet) == 0 {
			subject = fmt.Sprint(poweredStream, ".quiet", i)
		}
		testkit.Eventually(p.t, "a message is stored", func() bool {
			_, err := p.js.Publish(p.t.Context(), subject, payloadOf(i), jetstream.WithMsgID(fmt.Sprint(i)))
			return err == nil
		})
	}
}

func startCrowded(t *testing.T, config jetstream.StreamConfig) *poweredServer {
	options := soleOptions(t.TempDir())
	options.Cluster = Cluster{}
	p := startPowered(t, options)
	must(p.js.CreateStream(t.Context(), config))
	p.crowd()
	p.awaitTrust()
	p.check(p.durability.sync((*syncer).syncAll, false))
	return p
}

func (p *poweredServer) wantCrowd() {
	p.t.Helper()
	p.awaitTrust()
	if state := p.witness.find(poweredStream).replica.state(); state.Msgs != quietChannels+busyLimit || state.FirstSeq != 1 {
		p.t.Errorf("got %d messages from number %d, want %d from number 1", state.Msgs, state.FirstSeq, quietChannels+busyLimit)
	}
}

func TestRebuiltIndexKeepsRetainedMessages(t *testing.T) {
	restart := func(end func(*poweredServer)) func(*poweredServer) {
		return func(p *poweredServer) { end(p); p.start() }
	}
	indexOf := func(p *poweredServer) string { return filepath.Join(p.store.streamBlocksDir(poweredStream), indexName) }
	for event, happen := range map[string]func(*poweredServer){
		"crash":      restart((*poweredServer).crash),
		"power loss": restart((*poweredServer).losePower),
		"outdated index": restart(func(p *poweredServer) {
			p.stop()
			outdated := must(os.ReadFile(indexOf(p)))
			p.start()
			must(p.js.Publish(p.t.Context(), poweredStream+".a", nil))
			p.kill()
			p.check(os.WriteFile(indexOf(p), outdated, 0o600))
		}),
		"damaged index": restart(func(p *poweredServer) {
			p.stop()
			index := must(os.ReadFile(indexOf(p)))
			index[len(index)/2] ^= 1
			p.check(os.WriteFile(indexOf(p), index, 0o600))
		}),
		"second crash while the index is saved": restart(func(p *poweredServer) {
			p.crash()
			scratch := filepath.Join(p.store.dir, dirReindexing)
			p.check(p.linkForReindexing(scratch, p.store.findEndangered()))
			p.check(errors.Join(p.openAndClose(scratch), os.Truncate(indexOf(p), 40)))
		}),
		"failed write": func(p *poweredServer) {
			before := p.witness.find(poweredStream)
			p.disk.recordFailure(syscall.EIO)
			testkit.Eventually(p.t, "JetStream has restarted", func() bool {
				v := p.witness.find(poweredStream)
				return v != nil && v != before
			})
		},
	} {
		for limit, change := range map[string]func(*jetstream.StreamConfig){
			"bytes":      func(*jetstream.StreamConfig) {},
			"messages":   func(c *jetstream.StreamConfig) { c.MaxBytes, c.MaxMsgs = -1, quietChannels+2*busyLimit },
			"compressed": func(c *jetstream.StreamConfig) { c.Compression = jetstream.S2Compression },
		} {
			t.Run(event+"/"+limit, func(t *testing.T) {
				t.Parallel()
				config := crowdedConfig(1)
				change(&config)
				p := startCrowded(t, config)
				before := p.info(nil).Config
				happen(p)
				p.wantCrowd()
				if after := p.info(nil).Config; after.MaxBytes != before.MaxBytes || after.MaxMsgs != before.MaxMsgs {
					t.Errorf("got the limits %d and %d, want %d and %d", after.MaxBytes, after.MaxMsgs, before.MaxBytes, before.MaxMsgs)
				}
				if epoch := p.epoch(); epoch != "" && event != "power loss" {
					t.Errorf("got the epoch %q, want the old one", epoch)
				}
				if _, err := os.Lstat(filepath.Join(p.store.dir, dirReindexing)); err == nil {
					t.Error("the private server's directory remains")
				}
			})
		}
	}
}

// The private server cuts off the file, so the node's own server finds nothing wrong. The saved count does not
// include the damaged message.
func TestDamageFoundWhileReindexingEndsEpoch(t *testing.T) {
	const last = 999
	p := startCrowded(t, crowdedConfig(1))
	must(p.js.Publish(t.Context(), poweredStream+".last", payloadOf(last)))
	p.crash()
	p.damageAt(last, damages["flipped bit"])
	p.start()
	p.wantCrowd()
	if p.epoch() == "" {
		t.Error("the damaged stream has its old epoch")
	}
}

func TestOnlyChangedFilesNeedReindexing(t *testing.T) {
	p := startCrowded(t, crowdedConfig(1))
	p.stop()
	dir, past := p.store.streamBlocksDir(poweredStream), time.Now().Add(-time.Minute)
	p.check(os.Chtimes(dir, past, past)) // the index may have been created within the same tick of the clock
	if found := p.store.findEndangered(); len(found) != 0 {
		t.Errorf("%d streams need an index after a clean stop, want none", len(found))
	}
	past = past.Add(time.Second)
	p.check(errors.Join(os.Chtimes(filepath.Join(dir, indexName), past, past), os.Remove(p.blockFile()))) // as an expiry does
	if !slices.ContainsFunc(p.store.findEndangered(), func(s storedStream) bool { return s.Name == poweredStream }) {
		t.Error("the stream needs no index although a block has been removed")
	}
}

// The stream is at its byte limit for most of the crashes, and some of its blocks have only displaced messages.
func TestCrashesKeepTheMessagesOfAFullStream(t *testing.T) {
	p, random := startCrowded(t, crowdedConfig(1)), rand.New(rand.NewPCG(1, 2))
	for round := range 8 {
		quietShare := []float64{0.5, 0.02}[round%2]
		for i := range 100 {
			subject := fmt.Sprint(poweredStream, ".busy", random.IntN(3))
			if random.Float64() < quietShare {
				subject = fmt.Sprint(poweredStream, ".quiet", round, "-", i)
			}
			must(p.js.Publish(t.Context(), subject, make([]byte, random.IntN(4000))))
		}
		var retained []uint64
		p.check(listReplicas(p.server)[poweredStream].Scan(1, func(_ string, seq uint64, _ int64, _ int) bool {
			retained = append(retained, seq)
			return true
		}))
		p.crash()
		p.start()
		p.awaitTrust()
		if lost := slices.DeleteFunc(retained, listReplicas(p.server)[poweredStream].has); len(lost) > 0 {
			t.Fatalf("crash %d has removed the messages %v", round+1, lost)
		}
	}
	if epoch := p.epoch(); epoch != "" {
		t.Errorf("got the epoch %q, want the old one", epoch)
	}
}
