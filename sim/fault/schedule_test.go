package fault

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"hawser/sim/event"
	"hawser/sim/scenario"
)

func script(s *Schedule) string {
	var b strings.Builder
	for _, step := range s.Steps() {
		b.WriteString(step.String() + "\n")
	}
	return b.String()
}

func TestScheduleRepeats(t *testing.T) {
	s := parse(t, "every 20s~5s pause random for 3s p=0.5", "random rate=4/m", "length 10m")
	differ := 0
	for seed := range uint64(50) {
		once, again := script(NewSchedule(s, seed)), script(NewSchedule(s, seed))
		if once != again {
			t.Errorf("seed %d: two schedules differ", seed)
		}
		if once != script(NewSchedule(s, seed+1)) {
			differ++
		}
	}
	if differ < 50 {
		t.Errorf("%d of 50 neighbouring seeds have different schedules: want all", differ)
	}
}

// TestScheduleStreams verifies that adding a line does not affect the other steps, and that
// a longer run starts with the same steps as a shorter run.
func TestScheduleStreams(t *testing.T) {
	pauses := "every 20s~5s pause random for 3s p=0.5"
	only := func(s *scenario.Scenario, before time.Duration) (steps []string) {
		for _, step := range NewSchedule(s, 7).Steps() {
			if step.Verb == "pause" && step.At < before {
				steps = append(steps, step.String())
			}
		}
		return steps
	}
	want := only(parse(t, pauses, "length 5m"), 4*time.Minute)
	for name, s := range map[string]*scenario.Scenario{
		"a line before": parse(t, "at 1m crash n1", pauses, "length 5m"),
		"a longer run":  parse(t, pauses, "length 20m"),
		"a swarm":       parse(t, pauses, "random faults=crash rate=2/m", "length 5m"),
	} {
		if got := only(s, 4*time.Minute); !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", name, got, want)
		}
	}
	twice := NewSchedule(parse(t, "at 1m~30s pause n1", "at 1m~30s pause n1", "length 5m"), 7).Steps()
	if twice[0].At == twice[1].At {
		t.Errorf("two equal lines draw the same moment, %v", twice[0].At)
	}
}

func TestScheduleChance(t *testing.T) {
	s := parse(t, "every 1s~500ms pause random for 1ms p=0.3", "length 1000s")
	n := 0
	for seed := range uint64(10) {
		for _, step := range NewSchedule(s, seed).Steps() {
			n++
			if step.At < 500*time.Millisecond || step.At >= 1000*time.Second {
				t.Fatalf("seed %d: %v is out of range", seed, step.At)
			}
		}
	}
	// The count is binomial with 9990 trials, so the standard deviation is 46.
	if n < 2800 || n > 3200 {
		t.Errorf("%d of 9990 happened with p=0.3", n)
	}
}

// TestSwarm uses 800 seeds to verify the rules for combining random faults.
func TestSwarm(t *testing.T) {
	s := parse(t, "random faults=crash,pause,cut,drop-clients,restart rate=2/m", "length 10m")
	calm, crowded, faults := 0, 0, 0
	times := map[string]int{}
	for seed := range uint64(800) {
		on := randomFaultVerbs(s, seed)
		for _, verb := range on {
			times[verb.Name]++
		}
		if len(on) == 0 {
			calm++
		}
		if len(on) >= crowd {
			crowded++
		}
		steps := NewSchedule(s, seed).Steps()
		faults += len(steps)
		for _, step := range steps {
			if !slices.ContainsFunc(on, func(v *scenario.Verb) bool { return v.Name == step.Verb }) {
				t.Fatalf("seed %d: %s, of a class that is off", seed, step.Verb)
			}
		}
	}
	if calm < 100 || crowded < 100 {
		t.Errorf("of 800 seeds %d have no fault and %d three classes or more: want 100 at least", calm, crowded)
	}
	for verb, n := range times {
		if n < 320 || n > 480 {
			t.Errorf("%s is on for %d of 800 seeds: want about half", verb, n)
		}
	}
	// The base rate gives 20 faults in 10 minutes. The random factor 2^U(-1,1) has a mean
	// of 1.08.
	if mean := float64(faults) / float64(800-calm); mean < 19 || mean > 24 {
		t.Errorf("%.1f faults a run: want about 21.6", mean)
	}
	if len(times) != 5 {
		t.Errorf("got classes %v, want the five", times)
	}
}

// TestSwarmSpares verifies that random faults always leave a majority of the voters
// healthy.
func TestSwarmSpares(t *testing.T) {
	s := parse(t, "random faults=crash,pause,cut,restart,swizzle-clog rate=20/m", "length 10m", "settle 0s")
	for seed := range uint64(24) {
		w := &toy{}
		events, err := drive(t, w, seed, strings.Split(s.String(), "\n")[3:]...)
		if err != nil {
			t.Fatal(err)
		}
		hurt := map[string]string{}
		for _, e := range events {
			if strings.Contains(e.ID, ".") {
				continue
			}
			switch e.Kind {
			case event.FaultBegan:
				hurt[e.ID] = e.Node
			case event.FaultEnded:
				delete(hurt, e.ID)
			}
			nodes := map[string]bool{}
			for _, id := range hurt {
				nodes[id] = true
			}
			if len(nodes) > 2 {
				t.Fatalf("seed %d: %v are hurt at once, of 5 voters", seed, nodes)
			}
		}
	}
}

// TestFreeze verifies that a frozen scenario injects the same faults as the original and
// that freezing it again changes nothing.
func TestFreeze(t *testing.T) {
	lines := []string{"clients 20", "every 10s~3s pause random for 3s", "at 20s drop-clients 30% how=silent", "at 30s swizzle-clog 3 for 20s",
		"at 40s flap n1 <-> others for 20s", "at 50s cut leader -> nats for 4s", "at 1m join", "at 75s deploy batch=2",
		"random rate=2/m", "length 3m", "settle 0s"}
	s := parse(t, lines...)
	for seed := range uint64(8) {
		first := &toy{overlaps: true}
		events, err := drive(t, first, seed, lines...)
		if err != nil {
			t.Fatal(err)
		}
		frozen, err := Freeze(s, events)
		if err != nil {
			t.Fatal(err)
		}
		if text := frozen.String(); strings.Contains(text, "random") || strings.Contains(text, "~") || strings.Contains(text, "leader") {
			t.Errorf("seed %d: something is left open:\n%s", seed, text)
		}
		second := &toy{overlaps: true}
		again, err := drive(t, second, seed, strings.Split(frozen.String(), "\n")[3:]...)
		if err != nil {
			t.Fatal(err)
		}
		if got, want := done(second), done(first); got != want {
			t.Fatalf("seed %d: the frozen run did\n%s\nwant\n%s", seed, got, want)
		}
		if twice, err := Freeze(frozen, again); err != nil || twice.String() != frozen.String() {
			t.Errorf("seed %d: frozen twice it is\n%v, %v\nwant\n%v", seed, twice, err, frozen)
		}
	}
}

// TestFreezeReads verifies that the random faults of an S1 run freeze to a valid scenario,
// even if the file lists tiers that do not support all of them.
func TestFreezeReads(t *testing.T) {
	lines := []string{"tier S1 S0", "random rate=6/m", "length 10m", "settle 0s"}
	for seed := range uint64(16) {
		events, err := drive(t, &toy{}, seed, lines...)
		if err != nil {
			t.Fatal(err)
		}
		frozen, err := Freeze(parse(t, lines...), events)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := scenario.Parse("frozen.sim", []byte(frozen.String())); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
}

// done returns the lines that w has recorded, except for skipped steps.
func done(w *toy) string {
	return strings.Join(slices.DeleteFunc(slices.Clone(w.said), func(line string) bool { return strings.Contains(line, "skipped") }), "\n")
}

func TestClientWords(t *testing.T) {
	for words, want := range map[string]string{"c3": "[3]", "c3-c5 c1": "[1 3 4 5]", "all": "[0 1 2 3 4 5 6 7 8 9]", "c8-c99": "[8 9]"} {
		clients, err := pickClients(strings.Fields(words), 10, newRand(1))
		if err != nil || fmt.Sprint(clients) != want {
			t.Errorf("%s: got %v, %v; want %s", words, clients, err, want)
		}
		again, err := pickClients(clientWords(clients), 10, newRand(2))
		if err != nil || !slices.Equal(again, clients) {
			t.Errorf("%v are written %v, which is %v", clients, clientWords(clients), again)
		}
	}
	if some, _ := pickClients([]string{"30%"}, 10, newRand(1)); len(some) != 3 {
		t.Errorf("30%% of 10: got %v", some)
	}
}
