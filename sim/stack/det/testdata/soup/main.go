// Soup exercises the sources of nondeterminism in Go: select, simultaneous
// timers, maps, mutexes, yields, random numbers and garbage collection. It
// prints the result.
package main

import (
	"crypto/rand"
	"fmt"
	"hash/fnv"
	random "math/rand/v2"
	"os"
	"runtime"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"hawser/sim/stack/det"
)

func main() {
	seed, err := strconv.ParseUint(os.Args[1], 10, 64)
	if err != nil {
		panic(err)
	}
	os.Args = os.Args[:1]
	exact := det.Seed(seed)
	all := func(_, _ string) (bool, error) { return true, nil }
	testing.Main(all, []testing.InternalTest{{Name: "Soup", F: func(t *testing.T) {
		digest := fnv.New64a()
		synctest.Test(t, func(*testing.T) { runWorkload(func(a ...any) { fmt.Fprintln(digest, a...) }) })
		turns, hash := det.Schedule()
		fmt.Printf("exact %v, %d turns %016x, outcome %x\n", exact, turns, hash, digest.Sum(nil))
	}}}, nil, nil)
}

type thing struct{ owner, number int }

func runWorkload(note func(...any)) {
	var mu sync.Mutex // guards all below, and note
	byName, byAddress := map[string]int{}, map[*thing]bool{}
	bowls := []chan int{make(chan int), make(chan int, 1), make(chan int, 2)}

	var cooks sync.WaitGroup
	for i := range 40 {
		cooks.Go(func() {
			tick := time.NewTicker(50 * time.Millisecond)
			defer tick.Stop()
			for n := range 200 {
				time.Sleep(time.Duration(random.IntN(5)) * 10 * time.Millisecond)
				select {
				case x := <-bowls[random.IntN(3)]:
					mu.Lock()
					byName[strconv.Itoa(x)]++
					mu.Unlock()
				case bowls[random.IntN(3)] <- random.IntN(1000):
				case <-tick.C:
					runtime.Gosched()
				case <-time.After(30 * time.Millisecond):
					id, garbage := make([]byte, 4), make([][]byte, 50)
					_, _ = rand.Read(id)
					for j := range garbage {
						garbage[j] = make([]byte, 1000)
					}
					mu.Lock()
					byAddress[&thing{i, n}] = true
					note(id, len(garbage))
					mu.Unlock()
				}
			}
		})
	}
	cooks.Wait()
	for name, count := range byName {
		note(name, count)
	}
	for t := range byAddress {
		note(*t)
	}
}
