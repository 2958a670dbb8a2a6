package embedded

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/streams"
	"hawser/tests/testkit"
)

// blockedMessages fill several blocks of the stream that blockedConfig describes.
const blockedMessages = 40

// blockedConfig describes a history or a state stream whose byte limit makes its blocks small.
func blockedConfig(isState bool, replicas int) jetstream.StreamConfig {
	c := jetstream.StreamConfig{
		Name:        poweredStream,
		Subjects:    []string{poweredStream, poweredStream + ".>"},
		Replicas:    replicas,
		MaxBytes:    120 << 10,
		AllowDirect: true,
		DenyDelete:  true,
		DenyPurge:   !isState,
	}
	if isState {
		c.Discard, c.AllowRollup, c.AllowMsgTTL = jetstream.DiscardNew, true, true
	}
	return c
}

func payloadOf(i int) []byte { return fmt.Appendf(nil, "<%03d>%2500s", i, "") }

func (p *poweredServer) fillBlocks() {
	p.t.Helper()
	for i := 1; i <= blockedMessages; i++ {
		testkit.Eventually(p.t, "a message is stored", func() bool {
			_, err := p.js.Publish(p.t.Context(), poweredStream+".a", payloadOf(i), jetstream.WithMsgID(fmt.Sprint(i)))
			return err == nil
		})
	}
}

func (p *poweredServer) awaitTrust() {
	p.t.Helper()
	testkit.Eventually(p.t, "the replica is trusted", func() bool {
		v := p.witness.find(poweredStream)
		return v != nil && v.IsServing()
	})
}

// read returns the sequence numbers that a trusted replica has.
func (p *poweredServer) read() (seqs []uint64) {
	p.t.Helper()
	var a streams.Response
	testkit.Eventually(p.t, "a replica responds", func() bool {
		ctx, cancel := context.WithTimeout(p.t.Context(), streams.ReadTimeout)
		defer cancel()
		q := streams.Query{Seq: 1, NextFor: poweredStream + ".a", Batch: streams.PageMessages}
		a = streams.Read(ctx, p.js.Conn(), streams.TrustedReadSubject("hw", poweredStream), q)
		return a.Err == nil
	})
	for _, m := range a.Messages {
		seqs = append(seqs, m.Seq)
	}
	return seqs
}

// A damage changes the block file that has a message at the given offset. It returns nil to remove the file.
type damage func(block []byte, at int) []byte

var damages = map[string]damage{
	"zeroed sector": func(b []byte, at int) []byte { clear(b[at/512*512:][:512]); return b },
	"flipped bit":   func(b []byte, at int) []byte { b[at+100] ^= 1; return b },
	"cut at a record": func(b []byte, at int) []byte {
		const recordHead, checksum = 22, 8 // see writeMsgRecordLocked
		previousEnd := bytes.LastIndex(b[:at], []byte(poweredStream+".a")) - recordHead
		if previousEnd < checksum {
			panic("the message is the first of its block")
		}
		return b[:previousEnd]
	},
	"emptied file": func([]byte, int) []byte { return []byte{} },
	"removed file": func([]byte, int) []byte { return nil },
}

// damage applies a damage to a message in the middle of the stream.
func (p *poweredServer) damage(change damage) { p.damageAt(blockedMessages/2, change) }

func (p *poweredServer) damageAt(message int, change damage) {
	p.t.Helper()
	files, _ := filepath.Glob(filepath.Join(escapeGlob(p.store.streamBlocksDir(poweredStream)), "*"+blockSuffix))
	for _, path := range files {
		block := must(os.ReadFile(path))
		at := bytes.Index(block, payloadOf(message))
		if at < 0 || len(files) < 3 {
			continue
		}
		if block = change(block, at); block == nil {
			p.check(os.Remove(path))
		} else {
			p.check(os.WriteFile(path, block, 0o600))
		}
		return
	}
	p.t.Fatalf("the message is in none of the files %q", files)
}

func startBlocked(t *testing.T, isState bool) *poweredServer {
	options := soleOptions(t.TempDir())
	options.Cluster = Cluster{}
	p := startPowered(t, options)
	must(p.js.CreateStream(t.Context(), blockedConfig(isState, 1)))
	p.fillBlocks()
	p.awaitTrust()
	p.check(p.durability.sync((*syncer).syncAll, false))
	return p
}

// crash is like kill, but also removes the index that a server saves when it stops.
func (p *poweredServer) crash() {
	p.kill()
	p.discardIndexes(indexFiles)
}

func TestDamageOfTheOnlyReplicaEndsEpoch(t *testing.T) {
	for name, change := range damages {
		for ending, end := range map[string]func(*poweredServer){"stopped": func(p *poweredServer) { p.stop() }, "killed": (*poweredServer).crash} {
			for kind, isState := range map[string]bool{"history": false, "state": true} {
				t.Run(name+"/"+ending+"/"+kind, func(t *testing.T) {
					t.Parallel()
					p := startBlocked(t, isState)
					end(p)
					p.damage(change)
					p.start()
					seqs := p.read()
					epoch := p.epoch()
					if epoch == "" || len(seqs) < blockedMessages/2 || len(seqs) == blockedMessages {
						t.Errorf("got the messages %v in the epoch %q, want the remaining ones in a new epoch", seqs, epoch)
					}
					p.stop()
					p.start()
					if again := p.read(); len(again) != len(seqs) || p.epoch() != epoch {
						t.Errorf("after another restart: got the messages %v in the epoch %q, want no change", again, p.epoch())
					}
				})
			}
		}
	}
}

// scanAll reads every message of a replica, as a table of ends does.
func scanAll(v *verdict) error {
	return JudgedReplica{v.replica, v}.Scan(1, func(string, uint64, int64, int) bool { return true })
}

// Without a check, nats-server would index every number up to the damaged one.
func TestStraySequenceNumberEndsEpoch(t *testing.T) {
	p, c := startBlocked(t, false), blockedConfig(false, 1)
	c.Duplicates = 100 * time.Millisecond // the server itself loads the messages in this window when it starts
	windowEnd := time.Now().Add(c.Duplicates)
	must(p.js.UpdateStream(t.Context(), c))
	p.stop()
	testkit.Eventually(t, "the window has passed", func() bool { return time.Now().After(windowEnd) })
	p.damage(func(b []byte, at int) []byte {
		const recordHead = 22 // ends with the subject's length, and is followed by the subject
		record := bytes.LastIndex(b[:at], []byte(poweredStream+".a")) - recordHead
		b[record+7] ^= 2 // adds 33 million, which is small enough for a failure of this test
		return b
	})
	p.start()
	p.awaitTrust()
	v := p.witness.find(poweredStream)
	if err := scanAll(v); !errors.Is(err, errStraySequence) {
		t.Fatalf("the scan returns %v, want %v", err, errStraySequence)
	}
	if seqs := p.read(); p.epoch() == "" || len(seqs) < blockedMessages/2 || len(seqs) == blockedMessages {
		t.Errorf("got the messages %v in the epoch %q, want the remaining ones in a new epoch", seqs, p.epoch())
	}
}

// The saved count does not include the damaged message.
func TestDamageOfTheLastSecondEndsEpoch(t *testing.T) {
	for name, change := range map[string]damage{
		"flipped bit": damages["flipped bit"],
		"cut":         func(b []byte, at int) []byte { return b[:at+100] },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := startBlocked(t, false)
			must(p.js.Publish(t.Context(), poweredStream+".a", payloadOf(blockedMessages+1)))
			p.crash()
			p.damageAt(blockedMessages+1, change)
			p.start()
			if seqs := p.read(); p.epoch() == "" || len(seqs) != blockedMessages {
				t.Errorf("got the messages %v in the epoch %q, want the earlier ones in a new epoch", seqs, p.epoch())
			}
		})
	}
}

// No read finds the damage first.
func TestDisplacingADamagedRecordEndsEpoch(t *testing.T) {
	p := startBlocked(t, false)
	c := blockedConfig(false, 1)
	c.MaxMsgsPerSubject = blockedMessages
	must(p.js.UpdateStream(t.Context(), c))
	p.stop()
	p.damageAt(1, damages["flipped bit"])
	p.start()
	p.awaitTrust()
	_, _ = p.js.Publish(t.Context(), poweredStream+".a", nil) // the server may report the failed removal
	testkit.Eventually(t, "the epoch ends", func() bool { return p.epoch() != "" })
	p.publish("new", 1)
}

func TestIntactReplicaKeepsEpoch(t *testing.T) {
	for name, between := range map[string]func(*poweredServer){
		"stopped": func(p *poweredServer) { p.stop() },
		"killed":  (*poweredServer).crash,
		"torn write": func(p *poweredServer) {
			p.crash()
			last := filepath.Join(p.store.streamBlocksDir(poweredStream), "4"+blockSuffix)
			block := must(os.ReadFile(last))
			p.check(os.WriteFile(last, append(block, bytes.Repeat([]byte{1}, 4096-len(block)%4096)...), 0o600))
		},
		"moved, with another owner and mode": func(p *poweredServer) {
			p.stop()
			p.check(os.Chmod(p.durability.marker.counts.path, 0o660))
			moved := filepath.Join(p.t.TempDir(), "moved")
			p.check(os.Rename(p.options.StoreDir, moved))
			p.options.StoreDir = moved
		},
		"written by an earlier release": func(p *poweredServer) {
			p.stop()
			p.check(os.Remove(p.durability.marker.counts.path))
		},
		"limit lowered": func(p *poweredServer) {
			c := blockedConfig(false, 1)
			c.MaxMsgsPerSubject = 2
			must(p.js.Publish(p.t.Context(), poweredStream+".first", nil))
			p.fillBlocks()
			must(p.js.UpdateStream(p.t.Context(), c))
			p.awaitTrust()
			p.crash()
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := startBlocked(t, false)
			between(p)
			p.start()
			if seqs := p.read(); p.epoch() != "" || seqs[len(seqs)-1] != blockedMessages {
				t.Errorf("got the messages %v in the epoch %q, want the old epoch", seqs, p.epoch())
			}
		})
	}
}

func TestRestoredCopyEndsEpoch(t *testing.T) {
	for taken, isRunning := range map[string]bool{"running": true, "stopped": false} {
		for restored, isInPlace := range map[string]bool{"overwritten": true, "replaced": false} {
			for ended, isKilled := range map[string]bool{"killed": true, "stopped": false} {
				t.Run(taken+"/"+restored+"/"+ended, func(t *testing.T) {
					t.Parallel()
					p := startBlocked(t, false)
					if !isRunning {
						p.stop()
					}
					saved := filepath.Join(t.TempDir(), "copy")
					p.check(os.CopyFS(saved, os.DirFS(p.store.dir)))
					if !isRunning {
						p.start()
					}
					p.publish("undone", 3)
					p.awaitTrust()
					p.check(p.durability.sync((*syncer).syncAll, false))
					if isKilled {
						p.kill()
					} else {
						p.stop()
					}
					if !isInPlace {
						p.check(os.RemoveAll(p.store.dir))
					}
					overwrite(p, saved)
					p.start()
					if p.epoch() == "" {
						t.Error("the restored stream has its old epoch")
					}
				})
			}
		}
	}
}

// overwrite copies a directory over the store, and keeps the inodes of the existing files.
func overwrite(p *poweredServer, from string) {
	p.check(filepath.WalkDir(from, func(path string, entry os.DirEntry, err error) error {
		to := filepath.Join(p.store.dir, path[len(from):])
		if err != nil || entry.IsDir() {
			return os.MkdirAll(to, 0o700)
		}
		return os.WriteFile(to, must(os.ReadFile(path)), 0o600)
	}))
}

func TestDamagedIndexIsDeleted(t *testing.T) {
	p := startBlocked(t, false)
	name := streams.Prefix("hw") + streams.IndexToken
	fillStream(t, p.js, name, jetstream.FileStorage)
	testkit.Eventually(t, "the index is trusted", func() bool { v := p.witness.find(name); return v != nil && v.IsServing() })
	p.witness.find(name).condemn(errShrunk)
	testkit.Eventually(t, "the index is deleted", func() bool {
		_, err := p.js.Stream(t.Context(), name)
		return err == jetstream.ErrStreamNotFound
	})
}

// The test observes a fault of nats-server. See INTERNALS.md.
func TestUnreadableRecordIsReportedAsAbsent(t *testing.T) {
	p := startBlocked(t, false)
	p.stop()
	p.damage(damages["flipped bit"])
	p.Server, p.js = startWithClient(t, p.options) // without the loops, which would repair the replica
	stream := must(p.js.Stream(t.Context(), poweredStream))
	if _, err := stream.GetMsg(t.Context(), blockedMessages/2-1); err != nil {
		t.Fatalf("the intact message: %v", err)
	}
	subject, request := fmt.Sprintf(server.JSApiMsgGetT, poweredStream), server.JSApiMsgGetRequest{Seq: blockedMessages / 2}
	if err := callJetStream(t.Context(), p.js.Conn(), subject, request, new(server.JSApiMsgGetResponse)); !server.IsNatsErr(err, server.JSNoMessageFoundErr) {
		t.Errorf("got %v, want the error for a message that does not exist", err)
	}
}
