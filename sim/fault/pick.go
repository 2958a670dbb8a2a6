package fault

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"hawser/sim/scenario"
)

// Names of the network endpoints other than nodes.
const (
	natsEnd    = "nats"
	clientsEnd = "clients"
)

// errNoTarget explains why no target could be found for a step. The step is skipped, and
// the run continues.
type errNoTarget string

func (e errNoTarget) Error() string { return string(e) }

// picker resolves a step's targets at the time the step begins.
type picker struct {
	ids      []string // all nodes
	up       map[string]bool
	disabled map[string]bool // nodes disabled by active faults
	leader   string
	voters   int // maximum number of voters in a region; each region's voters are its first nodes
	regionOf func(id string) string
	rand     *rand.Rand
}

// resolve chooses a step's targets, including both sides of a network fault. If the
// "careful" parameter is true and the step gives its targets as a count or percentage,
// resolve selects only targets that leave a majority of the voters healthy.
func (p *picker) resolve(verb *scenario.Verb, step *scenario.Step, careful bool) (nodes, others []string, err error) {
	for _, word := range step.Target {
		found, err := p.resolveWord(word, nodes, verb.DisablesNode, careful)
		if err != nil {
			return nil, nil, err
		}
		nodes = append(nodes, found...)
	}
	if verb.Scope != scenario.Neighbour {
		return p.sortEndpoints(nodes), nil, nil
	}
	if len(step.Other) == 0 {
		for _, end := range append(slices.Clone(p.ids), natsEnd, clientsEnd) {
			if !slices.Contains(nodes, end) {
				others = append(others, end)
			}
		}
	}
	for _, word := range step.Other {
		found, err := p.resolveWord(word, slices.Concat(nodes, others), false, false)
		if err != nil {
			return nil, nil, err
		}
		others = append(others, found...)
	}
	if len(others) == 0 {
		return nil, nil, errNoTarget("no hosts are left for the other side of the link")
	}
	return p.sortEndpoints(nodes), p.sortEndpoints(others), nil
}

// resolveWord resolves one word of a step's target list, excluding the nodes that have
// already been chosen.
func (p *picker) resolveWord(word string, taken []string, hurts, careful bool) ([]string, error) {
	free := slices.DeleteFunc(slices.Clone(p.ids), func(id string) bool { return slices.Contains(taken, id) })
	switch {
	case word == "all" || word == "others":
		return free, nil
	case word == natsEnd || word == clientsEnd:
		return []string{word}, nil
	case word == "leader":
		if p.leader == "" {
			return nil, errNoTarget("there is no known leader")
		}
		return excludeIDs([]string{p.leader}, taken), nil
	case word != "random" && strings.HasPrefix(word, "n"):
		return excludeIDs([]string{word}, taken), nil
	}
	n, asked := targetCount(word, len(p.ids))
	return p.pickRandomNodes(free, n, hurts, careful || !asked)
}

func excludeIDs(ids, taken []string) []string {
	return slices.DeleteFunc(ids, func(id string) bool { return slices.Contains(taken, id) })
}

// targetCount converts a count or percentage into a number of targets, given the total
// number available. For "random", it returns 1 and false.
func targetCount(word string, all int) (n int, asked bool) {
	if digits, percent := strings.CutSuffix(word, "%"); percent {
		share, _ := strconv.Atoi(digits) // validated by the parser
		return max(1, int(math.Round(float64(all*share)/100))), true
	}
	n, err := strconv.Atoi(word)
	if err != nil {
		return 1, false
	}
	return min(n, all), true
}

// pickRandomNodes chooses n healthy nodes at random. The "hurts" parameter indicates that
// the fault disables its targets. For such a fault, pickRandomNodes avoids disabling so
// many voters that no healthy majority remains, although it always allows one voter to be
// disabled. If too few nodes are eligible, pickRandomNodes returns an error when the
// "careful" parameter is true. Otherwise, it chooses additional voters.
func (p *picker) pickRandomNodes(free []string, n int, hurts, careful bool) ([]string, error) {
	p.rand.Shuffle(len(free), func(i, j int) { free[i], free[j] = free[j], free[i] })
	isVoter, spare := p.countSpareVoters()
	var drawn, voters []string
	for _, id := range free {
		switch {
		case p.disabled[id] || !p.up[id]:
		case hurts && isVoter[id] && spare[p.regionOf(id)] <= 0:
			voters = append(voters, id)
		default:
			if isVoter[id] {
				spare[p.regionOf(id)]--
			}
			drawn = append(drawn, id)
		}
		if len(drawn) == n {
			return drawn, nil
		}
	}
	if careful {
		return nil, errNoTarget("no healthy node can be disabled without losing the quorum")
	}
	drawn = append(drawn, voters[:min(n-len(drawn), len(voters))]...)
	if len(drawn) == 0 {
		return nil, errNoTarget("no node is healthy")
	}
	return drawn, nil
}

// countSpareVoters returns the voters, and the number of additional voters that each region can lose.
func (p *picker) countSpareVoters() (isVoter map[string]bool, spare map[string]int) {
	isVoter, spare = map[string]bool{}, map[string]int{}
	voters := map[string]int{}
	for _, id := range p.ids {
		if region := p.regionOf(id); voters[region] < p.voters {
			voters[region]++
			isVoter[id] = true
			if p.disabled[id] || !p.up[id] {
				spare[region]--
			}
		}
	}
	for region, n := range voters {
		spare[region] += max((n-1)/2, 1)
	}
	return isVoter, spare
}

// sortEndpoints sorts network endpoints. Nodes come first, in the order in which they
// started.
func (p *picker) sortEndpoints(ends []string) []string {
	rank := func(end string) int {
		if i := slices.Index(p.ids, end); i >= 0 {
			return i
		}
		return len(p.ids) + len(end)
	}
	slices.SortStableFunc(ends, func(a, b string) int { return rank(a) - rank(b) })
	return ends
}

// pickClients resolves target words to sorted client numbers. The count parameter is the
// total number of clients in the run.
func pickClients(words []string, count int, r *rand.Rand) ([]int, error) {
	chosen := map[int]bool{}
	for _, word := range words {
		switch {
		case word == "all":
			for i := range count {
				chosen[i] = true
			}
		case strings.HasPrefix(word, "c"):
			first, last := clientRange(word)
			if first >= count {
				return nil, fmt.Errorf("%s matches none of the %d clients", word, count)
			}
			for i := first; i <= min(last, count-1); i++ {
				chosen[i] = true
			}
		default:
			n, _ := targetCount(word, count)
			for _, i := range r.Perm(count)[:min(n, count)] {
				chosen[i] = true
			}
		}
	}
	if len(chosen) == 0 {
		return nil, errNoTarget("no client matches the target")
	}
	clients := make([]int, 0, len(chosen))
	for i := range chosen {
		clients = append(clients, i)
	}
	slices.Sort(clients)
	return clients, nil
}

// clientRange parses a target such as "c5" or "c10-c19", which the parser has already
// validated.
func clientRange(word string) (first, last int) {
	from, to, ranges := strings.Cut(word, "-")
	first, _ = strconv.Atoi(strings.TrimPrefix(from, "c"))
	if !ranges {
		return first, first
	}
	last, _ = strconv.Atoi(strings.TrimPrefix(to, "c"))
	return first, last
}

// clientWords formats sorted client numbers in scenario syntax, merging consecutive numbers
// into ranges such as "c10-c19".
func clientWords(clients []int) []string {
	var words []string
	for i := 0; i < len(clients); {
		last := i
		for last+1 < len(clients) && clients[last+1] == clients[last]+1 {
			last++
		}
		word := fmt.Sprint("c", clients[i])
		if last > i {
			word += fmt.Sprint("-c", clients[last])
		}
		words = append(words, word)
		i = last + 1
	}
	return words
}
