package acme

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"hawser/cluster/regions"
)

// challengesSubject is the subject on which a region sends its challenges to the linked regions.
const challengesSubject = "acme.challenges"

// regionRequest is the JSON request on challengesSubject. It replaces the sender's earlier challenges.
type regionRequest struct {
	Names  []string `json:"names"`  // the names of the challenges
	Sealed []byte   `json:"sealed"` // the challenges; see regionLabel
}

// regionResponse is the JSON response to a regionRequest.
type regionResponse struct {
	// Refused is a name that both regions use. It is set only if the node cannot decrypt the challenges.
	Refused string `json:"refused,omitempty"`
}

// regionChallenges holds the challenges that another region has sent.
type regionChallenges struct {
	challenges []challenge
	expires    time.Time
}

// regionLabel returns the additional data with which a region's challenges are sealed. A link
// alone must not let a region obtain certificates for the names of another region, so the regions
// must also have the same secret.
func regionLabel(region string) []byte { return []byte("challenges of region " + region) }

// shareWithRegions sends the current challenges to every reachable node of the linked regions,
// because the CA may connect to any region that a name resolves to. If a region uses one of the
// names but cannot respond, the result describes that problem.
func (k *Keeper) shareWithRegions(ctx context.Context) (problem string) {
	if k.deps.Links == nil {
		return ""
	}
	challenges := k.ownChallenges()
	plain, _ := json.Marshal(challenges) // the types have no values that fail
	request := regionRequest{Sealed: k.currentSealing().Seal(nil, nil, plain, regionLabel(k.deps.Links.Self()))}
	for _, c := range challenges {
		request.Names = append(request.Names, c.Name)
	}
	data, _ := json.Marshal(request)
	var nodes []regions.Address
	for _, peer := range k.deps.Links.Peers() {
		for _, node := range peer.Nodes {
			nodes = append(nodes, regions.Address{Region: peer.Region, Node: node})
		}
	}
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	responses, slots := make([]regionResponse, len(nodes)), make(chan struct{}, maxExchanges)
	var calls sync.WaitGroup
	for i, node := range nodes {
		slots <- struct{}{}
		calls.Go(func() {
			if response, err := k.deps.Links.Ask(ctx, node, challengesSubject, data); err == nil { // a node without ACME does not listen
				_ = json.Unmarshal(response, &responses[i])
			}
			<-slots
		})
	}
	calls.Wait()
	for i, response := range responses {
		if slices.Contains(request.Names, response.Refused) {
			return fmt.Sprintf("region %s also uses the name %s, but cannot respond to the CA for this region, because it has another auth.resume_secret", nodes[i].Region, response.Refused)
		}
	}
	return ""
}

// receiveChallenges handles a regionRequest. It keeps only the challenges for this node's names.
func (k *Keeper) receiveChallenges(m regions.Message) {
	var request regionRequest
	var response regionResponse
	var challenges []challenge
	own := k.currentConfig().Names
	_ = json.Unmarshal(m.Data, &request) // an invalid request cannot be decrypted
	if plain, err := k.currentSealing().Open(nil, nil, request.Sealed, regionLabel(m.From.Region)); err == nil && json.Unmarshal(plain, &challenges) == nil {
		challenges = slices.DeleteFunc(challenges[:min(len(challenges), MaxNames)], func(c challenge) bool { return !slices.Contains(own, c.Name) })
		k.mu.Lock()
		k.foreign[m.From.Region] = regionChallenges{slices.Clone(challenges), k.now().Add(2 * orderTimeout)} // each attempt sends them again
		k.mu.Unlock()
	} else if i := slices.IndexFunc(own, func(name string) bool { return slices.Contains(request.Names, name) }); i >= 0 {
		response.Refused = own[i]
	}
	if m.Reply != nil {
		data, _ := json.Marshal(response)
		m.Reply(data)
	}
}

// pendingChallenges returns the challenges of this region and of the linked regions. A TLS-ALPN-01
// handshake can serve only one challenge for a name. All regions sort the challenges in the same
// way, so that one of two simultaneous orders succeeds.
func (k *Keeper) pendingChallenges() (all []challenge) {
	if k.deps.Links == nil {
		return k.ownChallenges()
	}
	byRegion := map[string][]challenge{k.deps.Links.Self(): k.ownChallenges()}
	k.mu.Lock()
	for region, f := range k.foreign {
		if k.now().Before(f.expires) {
			byRegion[region] = f.challenges
		}
	}
	k.mu.Unlock()
	for _, region := range slices.Sorted(maps.Keys(byRegion)) {
		all = append(all, byRegion[region]...)
	}
	return all
}
