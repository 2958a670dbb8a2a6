package presence

import (
	"fmt"
	"slices"
	"testing"
	"time"

	clientv1 "hawser/proto/client/v1"
)

// setData enters the session s1 of the user ann into the room.
func (w *world) setData(node, data string, generation uint64) {
	w.nodes[node].service.Enter("t", "room", "s1", "ann", nil, []byte(data), generation)
}

// takeUpdates returns and clears the updates that were reported to a node's clients.
func (w *world) takeUpdates(node string) []string {
	n := w.nodes[node]
	n.mu.Lock()
	defer n.mu.Unlock()
	updates := n.updates
	n.updates = nil
	return updates
}

// checkRoom compares every node's Members response with the expected counts and data.
func (w *world) checkRoom(want string) {
	w.t.Helper()
	for _, id := range w.live() {
		got := make(chan string, 1)
		w.nodes[id].service.Members("t", "room", func(members []*clientv1.Member, total, users int, err error) {
			text := fmt.Sprintf("%d/%d", total, users)
			for _, m := range members {
				text += string(m.Claims) + string(m.Data)
			}
			if err != nil {
				text = err.Error()
			}
			got <- text
		})
		if text := <-got; text != want {
			w.t.Errorf("%s: got %s, want %s", id, text, want)
		}
	}
}

// splitByOwner returns the node that owns the room and the two other nodes.
func (w *world) splitByOwner() (owner, a, b string) {
	owner = newOwnership("n1", w.view).owner(room)
	others := slices.DeleteFunc(w.live(), func(id string) bool { return id == owner })
	return owner, others[0], others[1]
}

func (w *world) countRepairs() (n uint64) {
	for _, id := range w.live() {
		n += w.nodes[id].service.Stats().Repairs
	}
	return n
}

// TestDataIsCoalesced verifies that watchers get few of many rapid changes, including the
// last one.
func TestDataIsCoalesced(t *testing.T) {
	bubble(t, nil, func(w *world) {
		_, host, watcher := w.splitByOwner()
		w.setData(host, "0", 1)
		w.watch(watcher, room)
		pass(time.Second)
		for i := range 1000 {
			w.setData(host, fmt.Sprint(i+1), 1)
			pass(time.Millisecond)
		}
		pass(200 * time.Millisecond)
		if got := w.takeUpdates(watcher); len(got) < 5 || len(got) > 11 || got[len(got)-1] != "s1=1000" {
			t.Errorf("got %v, want about 10 updates that end with 1000", got)
		}
		w.nodes[host].service.Enter("t", "room", "s1", "ann", []byte("{}"), nil, 1) // a token refresh
		pass(time.Second)
		w.checkRoom("1/1{}1000")
		w.setData(host, "", 1)
		pass(time.Second)
		w.checkRoom("1/1")
		if got := w.takeUpdates(watcher); !slices.Equal(got, []string{"s1="}) || w.countRepairs() > 0 {
			t.Errorf("got %v and %d repairs, want only the removal", got, w.countRepairs())
		}
		w.nodes[host].service.Leave("t", "room", "s1", "ann", 1, true)
	})
}

// TestDataIsRepaired loses a change on its way to the owner, and another on its way to a
// watcher.
func TestDataIsRepaired(t *testing.T) {
	bubble(t, nil, func(w *world) {
		owner, host, watcher := w.splitByOwner()
		w.watch(watcher, room)
		for i, node := range []string{host, owner} {
			w.setData(node, "0", 1)
			pass(time.Minute)
			w.takeUpdates(watcher)
			w.lose(1)
			w.setData(node, fmt.Sprint(i+1), 1)
			pass(300 * time.Millisecond)
			w.lose(0)
			pass(3 * time.Second)
			if got, want := w.takeUpdates(watcher), fmt.Sprint("s1=", i+1); !slices.Equal(got, []string{want}) {
				t.Errorf("member on %s: got %v, want %s", node, got, want)
			}
			w.nodes[node].service.Leave("t", "room", "s1", "ann", 1, true)
		}
	})
}

// TestDataSurvivesMove verifies that the data of a session's old connection never replaces
// the data of its new connection, even if the old node resends its full state.
func TestDataSurvivesMove(t *testing.T) {
	bubble(t, nil, func(w *world) {
		owner, from, to := w.splitByOwner()
		w.setData(from, "1", 1)
		w.watch(owner, room)
		pass(time.Second)
		w.setData(to, "1", 2)
		w.setData(to, "2", 2)
		pass(time.Second)
		old := w.nodes[from].service
		old.updateLocal(func() { old.local.scheduleResend(owner) })
		pass(time.Second)
		old.Leave("t", "room", "s1", "ann", 1, false)
		pass(2 * DefaultGrace)
		w.checkRoom("1/12")
		if got := w.takeUpdates(owner); !slices.Equal(got, []string{"s1=2"}) {
			t.Errorf("got %v, want one update", got)
		}
		w.nodes[to].service.Leave("t", "room", "s1", "ann", 2, true)
	})
}

func TestUserCounts(t *testing.T) {
	bubble(t, nil, func(w *world) {
		_, host, watcher := w.splitByOwner()
		w.watch(watcher, room)
		users := []string{"ann", "ann", "", "", "bob"}
		for i, want := range []string{"1/1", "2/1", "3/2", "4/3", "5/4"} {
			w.nodes[host].service.Enter("t", "room", fmt.Sprint(i), users[i], nil, nil, 1)
			pass(time.Second)
			w.checkRoom(want)
		}
		for i, want := range []string{"4/4", "3/3", "2/2", "1/1", "0/0"} {
			w.nodes[host].service.Leave("t", "room", fmt.Sprint(i), users[i], 1, true)
			pass(time.Second)
			w.checkRoom(want)
		}
	})
}
