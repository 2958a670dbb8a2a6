//go:build slow

package network

import (
	"encoding/binary"
	"io"
	"math/rand/v2"
	"testing"
	"time"

	"hawser/tests/testkit"
)

// TestSwarm applies random faults to links and to machines that keep running. It verifies
// that every byte arrives once and in order after the faults end.
func TestSwarm(t *testing.T) {
	for seed := range uint64(50) {
		testkit.Bubble(t, func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 0))
			n := New(seed)
			hosts := []string{"a", "b", "c"}
			pick := func() string { return hosts[rng.IntN(len(hosts))] }
			const conns, words = 6, 400
			done := make(chan uint64) // number of words received in order
			for i := range conns {
				c, s := dialed(t, n, hosts[i%3], hosts[(i+1)%3])
				c.SetBlocking(i%2 == 0)
				for _, ends := range [][2]*Conn{{c, s}, {s, c}} {
					pace := time.Duration(rng.IntN(300)) * time.Millisecond
					go func() {
						for word := range uint64(words) {
							ends[0].Write(binary.BigEndian.AppendUint64(nil, word))
							<-time.After(pace)
						}
					}()
					go func() {
						word, buf := uint64(0), make([]byte, 8)
						for ; word < words; word++ {
							if _, err := io.ReadFull(ends[1], buf); err != nil || binary.BigEndian.Uint64(buf) != word {
								t.Errorf("seed %d: word %d is %v, %v", seed, word, buf, err)
								break
							}
						}
						done <- word
					}()
				}
			}
			for range 200 {
				switch rng.IntN(5) {
				case 0:
					n.Cut(pick(), pick())
				case 1:
					n.Join(pick(), pick())
				case 2:
					n.Host(pick()).Pause()
				case 3:
					n.Host(pick()).Resume()
				case 4:
					n.SetLink(pick(), pick(), Link{Jitter: time.Duration(rng.IntN(100)) * time.Millisecond,
						Loss: rng.Float64() / 10, Bandwidth: rng.IntN(2) * 5000, Slice: rng.IntN(5)})
				}
				<-time.After(time.Duration(rng.IntN(500)) * time.Millisecond)
			}
			for _, from := range hosts {
				n.Host(from).Resume()
				for _, to := range hosts {
					n.Join(from, to)
					n.SetLink(from, to, Link{})
				}
			}
			start := time.Now()
			for range 2 * conns {
				<-done
			}
			if took := time.Since(start); took > 5*time.Minute {
				t.Errorf("seed %d: all there %v after the last fault", seed, took)
			}
			<-time.After(time.Second) // wait for the last writer's pause to end
		})
	}
}
