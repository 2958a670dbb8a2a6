package centrifugoapi

import (
	"strings"
	"unicode/utf8"

	"hawser/edge/backend/api"
	appv1 "hawser/proto/app/v1"
)

const (
	// pageSize is the largest page of channels that package api returns.
	pageSize = 1000
	// maxScannedChannels limits the channels that one command compares with its pattern.
	maxScannedChannels = 100_000
)

type channelsCommand struct {
	Pattern string `json:"pattern"`
}

type channelInfo struct {
	NumClients uint32 `json:"num_clients"`
}

func (c *channelsCommand) start(x *execution) outcome { return completed(c.list(x)) }

// list reads the sorted range of channels that start with the pattern's literal prefix.
func (c *channelsCommand) list(x *execution) (any, error) {
	pattern, prefix, err := compileGlob(c.Pattern)
	if err != nil {
		return nil, badRequest.errorf(`"pattern" is invalid: %v`, err)
	}
	channels := make(map[string]channelInfo)
	result := map[string]any{"channels": channels}
	q := &appv1.ChannelsRequest{After: precedingName(prefix), Limit: pageSize}
	for scanned := 0; scanned < maxScannedChannels; scanned += pageSize {
		response, err := x.call.Do(q)
		if err != nil {
			return nil, err
		}
		page := response.(*appv1.ChannelsResponse)
		for _, one := range page.GetChannels() {
			name := one.GetChannel()
			if q.After = name; name > prefix && !strings.HasPrefix(name, prefix) {
				return result, nil
			}
			if !pattern.MatchString(name) {
				continue
			}
			if err := x.countRead(len(name)); err != nil {
				return nil, err
			}
			channels[name] = channelInfo{NumClients: one.GetSubscribers()}
		}
		if !page.GetMore() {
			return result, nil
		}
	}
	return nil, limitExceeded.errorf("more than %d channels would have to be examined; use a pattern that starts with more literal text", maxScannedChannels)
}

// precedingName returns a text that sorts shortly before the given one.
func precedingName(name string) string {
	last, size := utf8.DecodeLastRuneInString(name)
	before := name[:len(name)-size]
	if size == 0 || !utf8.ValidRune(last-1) {
		return before
	}
	return before + string(last-1)
}

type infoCommand struct{}

type nodeInfo struct {
	UID        string `json:"uid"`
	Name       string `json:"name"`
	Version    string `json:"version"`
	NumClients uint64 `json:"num_clients"`
	Uptime     uint64 `json:"uptime"` // seconds
}

func (*infoCommand) start(x *execution) outcome {
	if err := x.checkScope(api.ScopeRead); err != nil {
		return completed(nil, err)
	}
	running, err := x.cluster.Nodes(x.call.Context())
	if err != nil {
		return completed(nil, err)
	}
	nodes := []nodeInfo{}
	for _, n := range running {
		if err := x.countRead(2*len(n.ID) + len(n.Version)); err != nil {
			return completed(nil, err)
		}
		nodes = append(nodes, nodeInfo{UID: n.ID, Name: n.ID, Version: n.Version, NumClients: n.Connections, Uptime: uint64(max(0, n.Uptime.Seconds()))})
	}
	return completed(map[string]any{"nodes": nodes}, nil)
}
