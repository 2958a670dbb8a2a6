package locate

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"hawser/cluster/fabric/status"
	"hawser/tests/testkit"
)

const patience, stallWait = 200 * time.Millisecond, time.Second

var ann = Session{"demo", "s1"}

// A rig is a Transport that records each step as text, and lets the test respond.
type rig struct {
	*Router
	t    *testing.T
	home string

	mu      sync.Mutex
	steps   []string
	pending map[string]func(Result)
}

func withRig(t *testing.T, run func(*rig)) {
	testkit.Bubble(t, func(t *testing.T) {
		r := &rig{t: t, home: "n1", pending: make(map[string]func(Result))}
		r.Router = New(Config{Transport: r, Patience: patience, StallWait: stallWait})
		run(r)
		<-time.After(time.Minute)
		r.want()
		if len(r.waiting) != 0 {
			t.Errorf("%d rounds have not ended", len(r.waiting))
		}
	})
}

func (r *rig) record(step string, done func(Result)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.steps, r.pending[step] = append(r.steps, step), done
}

func (r *rig) Home(Session) string { return r.home }

func (r *rig) SendTo(node string, _ Session, data []byte, onAbsent func(), done func(Result)) func() {
	step := string(data) + " to " + node
	if node == "absent" {
		onAbsent()
	}
	r.record(step, done)
	return func() { r.record("cancel "+step, nil) }
}

func (r *rig) Search(except string, _ Session, data []byte, done func(Result)) {
	if except != "" {
		except = " except " + except
	}
	r.record("search "+string(data)+except, done)
}

func (r *rig) SendToAll(_ Session, data []byte, done func(Result)) {
	r.record(string(data)+" to all", done)
}

func (r *rig) send(texts ...string) {
	for _, text := range texts {
		data := []byte(text)
		r.Send(ann, data, func(isDelivered bool, err error) {
			r.record(fmt.Sprint(text, " ", isDelivered, " ", err), nil)
		})
		clear(data)
	}
}

func (r *rig) respond(step string, result Result) {
	synctest.Wait()
	r.pending[step](result)
}

func (r *rig) want(steps ...string) {
	r.t.Helper()
	synctest.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	if !slices.Equal(r.steps, steps) {
		r.t.Fatalf("got %q, want %q", r.steps, steps)
	}
	r.steps = nil
}

var delivered, declined = Result{IsDelivered: true}, Result{}

func foundOn(node string) Result { return Result{IsDelivered: true, Node: node} }

func TestSearchIsRememberedAndNotOvertaken(t *testing.T) {
	withRig(t, func(r *rig) {
		r.send("a", "b")
		r.respond("a to n1", declined)
		r.send("c")
		r.want("a to n1", "search a")
		r.respond("search a", foundOn("n2"))
		r.want("b to n2", "c to n2", "a true <nil>")

		r.respond("b to n2", delivered)
		r.respond("c to n2", declined)
		r.respond("search c", foundOn("n1"))
		r.send("d")
		r.respond("d to n1", delivered)
		r.want("b true <nil>", "search c", "c true <nil>", "d to n1", "d true <nil>")
		if got, want := r.Stats(), (Stats{Addressed: 4, Searched: 2}); got != want || r.known.get(ann) != "" {
			t.Errorf("got %+v and the node %q, want %+v and none", got, r.known.get(ann), want)
		}
	})
}

func TestSilentNodeIsExcluded(t *testing.T) {
	withRig(t, func(r *rig) {
		r.send("a")
		<-time.After(patience)
		r.respond("a to n1", delivered) // the node was paused
		r.respond("search a except n1", declined)
		r.want("a to n1", "search a except n1", "a true <nil>")

		r.send("b")
		<-time.After(patience)
		r.respond("search b except n1", foundOn("n2")) // the node has failed
		r.want("b to n1", "search b except n1", "cancel b to n1", "b true <nil>")

		r.send("c")
		<-time.After(patience)
		r.respond("c to n2", declined) // a second search could deliver the message twice
		r.respond("search c except n2", declined)
		r.want("c to n2", "search c except n2", "c false <nil>")
	})
}

func TestStalledNodeIsAwaited(t *testing.T) {
	withRig(t, func(r *rig) {
		searchInVain := func(text string) {
			r.send(text)
			<-time.After(patience)
			r.respond("search "+text+" except "+r.home, declined)
		}
		searchInVain("a")
		r.respond("a to n1", delivered)
		r.want("a to n1", "search a except n1", "a true <nil>")

		searchInVain("b")
		r.respond("b to n1", declined)
		r.want("b to n1", "search b except n1", "b false <nil>")

		searchInVain("c")
		r.want("c to n1", "search c except n1")
		<-time.After(stallWait)
		r.want("cancel c to n1", "c false <nil>")

		r.home = "absent"
		searchInVain("d")
		r.want("d to absent", "search d except absent", "cancel d to absent", "d false <nil>")
	})
}

func TestOvertakenMessageIsGivenUp(t *testing.T) {
	withRig(t, func(r *rig) {
		r.send("a", "b", "c", "d")
		r.respond("a to n1", delivered)
		r.want("a to n1", "b to n1", "c to n1", "d to n1", "a true <nil>")
		r.respond("b to n1", declined)
		r.respond("c to n1", delivered)
		r.respond("d to n1", declined)
		r.respond("search d", declined)
		r.want("c true <nil>", "b false <nil>", "search d", "d false <nil>")
	})
}

func TestFailureIsNotRepeated(t *testing.T) {
	withRig(t, func(r *rig) {
		r.send("a")
		r.respond("a to n1", Result{Err: errors.New("down")})
		r.want("a to n1", "a false down")
	})
}

func TestWithoutHome(t *testing.T) {
	withRig(t, func(r *rig) {
		r.send("a")
		r.home = ""
		r.send("b")
		r.respond("a to n1", delivered)
		r.respond("b to all", delivered)
		r.want("a to n1", "b to all", "a true <nil>", "b true <nil>")
		r.send("c", "d")
		r.want("c to all", "d to all")
	})
}

func TestLimits(t *testing.T) {
	withRig(t, func(r *rig) {
		r.send(slices.Repeat([]string{"a"}, 1+maxWaiting)...)
		r.send("b")
		r.want("a to n1", fmt.Sprint("b false ", status.ErrRequestsFull))
		r.waiting[ann] = nil
		r.respond("a to n1", delivered)
		r.want("a true <nil>")
	})

	var known knownNodes
	for i := range 3 * maxKnown {
		known.set(Session{ID: strconv.Itoa(i)}, "n2")
	}
	n := len(known.newer) + len(known.older)
	if n > maxKnown || known.get(Session{ID: strconv.Itoa(3*maxKnown - 1)}) != "n2" {
		t.Errorf("%d sessions are known, want at most %d including the latest", n, maxKnown)
	}
}
