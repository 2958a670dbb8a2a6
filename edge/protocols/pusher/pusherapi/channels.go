package pusherapi

import (
	"maps"
	"slices"
	"strings"
	"time"

	"hawser/edge/backend/api"
	"hawser/edge/protocols/pusher"
	appv1 "hawser/proto/app/v1"
	"hawser/proto/names"
)

// The attributes that the "info" parameter can request.
const (
	userCount         = "user_count"
	subscriptionCount = "subscription_count"
	cache             = "cache"
)

const (
	// maxListed is the maximum number of channels in a response. The protocol has no paging.
	maxListed = 50_000
	pageSize  = 1000
)

type (
	selection  map[string]bool // the requested attributes
	attributes map[string]any  // the attributes of a channel in a response
)

// parseSelection parses the value of an "info" parameter.
func parseSelection(info string, allowed ...string) (selection, error) {
	wanted := selection{}
	for name := range strings.SplitSeq(info, ",") {
		if name = strings.TrimSpace(name); name == "" {
			continue
		}
		if !slices.Contains(allowed, name) {
			return nil, badRequest(`unknown attribute %q in "info"; the valid attributes are %s`, names.Clip(name), strings.Join(allowed, ", "))
		}
		wanted[name] = true
	}
	return wanted, nil
}

// listChannels serves GET /channels.
func (c *call) listChannels() (any, error) {
	prefix := c.query["filter_by_prefix"]
	wanted, err := parseSelection(c.query["info"], userCount, subscriptionCount)
	if err != nil {
		return nil, err
	}
	if wanted[userCount] && pusher.KindOf(prefix) != pusher.Presence {
		return nil, badRequest("user_count is available only for presence channels; set filter_by_prefix=presence-")
	}
	subscribers, err := c.findOccupied(prefix)
	if err != nil {
		return nil, err
	}
	var users map[string]int
	if wanted[userCount] {
		if users, err = c.countUsers(slices.Collect(maps.Keys(subscribers))); err != nil {
			return nil, err
		}
	}
	channels := make(map[string]attributes, len(subscribers))
	for channel, n := range subscribers {
		channels[channel] = attributes{}
		if wanted[userCount] {
			channels[channel][userCount] = users[channel]
		}
		if wanted[subscriptionCount] {
			channels[channel][subscriptionCount] = n
		}
	}
	return map[string]any{"channels": channels}, nil
}

// findOccupied returns the number of subscribers of each occupied channel that has the prefix.
func (c *call) findOccupied(prefix string) (map[string]int, error) {
	found := make(map[string]int)
	q := &appv1.ChannelsRequest{Pattern: prefix + "*", Limit: pageSize}
	switch {
	case len(prefix) == names.MaxChannelBytes:
		q.Pattern = prefix
	case prefix == "" || strings.HasSuffix(prefix, "."):
		q.Pattern = prefix + ">"
	}
	if names.HasWildcard(prefix) || names.CheckPattern(q.Pattern) != nil {
		return found, nil // no channel can have this prefix
	}
	for {
		response, err := c.Do(q)
		if err != nil {
			return nil, err
		}
		page := response.(*appv1.ChannelsResponse)
		for _, one := range page.GetChannels() {
			if q.After = one.GetChannel(); pusher.KindOf(q.After) != pusher.User {
				found[q.After] = int(one.GetSubscribers())
			}
		}
		switch {
		case len(found) > maxListed:
			return nil, badRequest("more than %d channels match; use a longer filter_by_prefix", maxListed)
		case !page.GetMore():
			return found, nil
		case pusher.KindOf(q.After) == pusher.User:
			q.After = pusher.UserPrefix + "\U0010FFFF" // skips the remaining user channels
		}
	}
}

// describeChannel serves GET /channels/NAME.
func (c *call) describeChannel() (any, error) {
	channel := c.argument
	wanted, err := parseSelection(c.query["info"], userCount, subscriptionCount, cache)
	switch {
	case err != nil:
		return nil, err
	case wanted[userCount] && pusher.KindOf(channel) != pusher.Presence:
		return nil, badRequest("user_count is available only for presence channels")
	case wanted[cache] && !pusher.IsCache(channel):
		return nil, badRequest("the cache attribute is available only for cache channels")
	}
	if err := checkChannel(channel); err != nil {
		return nil, err
	}
	subscribers, err := c.countSubscribers([]string{channel})
	if err != nil {
		return nil, err
	}
	response := attributes{"occupied": subscribers[channel] > 0}
	if wanted[subscriptionCount] {
		response[subscriptionCount] = subscribers[channel]
	}
	if wanted[userCount] {
		users, err := c.countUsers([]string{channel})
		if err != nil {
			return nil, err
		}
		response[userCount] = users[channel]
	}
	if wanted[cache] {
		response[cache], err = c.readCache(channel)
	}
	return response, err
}

// cachedEvent is the value of the cache attribute.
type cachedEvent struct {
	Data string `json:"data"`
	TTL  int64  `json:"ttl"` // in seconds
}

// readCache returns the last event of a cache channel, or nil if there is none.
func (c *call) readCache(channel string) (*cachedEvent, error) {
	response, err := c.Do(&appv1.HistoryRequest{Channel: channel, Newest: true, Limit: 1})
	if err != nil {
		return nil, err
	}
	found := response.(*appv1.HistoryResponse).GetPublications()
	if len(found) == 0 {
		return nil, nil
	}
	left := c.gateway.CacheAge - time.Since(time.UnixMilli(int64(found[0].GetTimeMs())))
	return &cachedEvent{Data: pusher.DecodeData(found[0].GetData()), TTL: int64(max(left, 0) / time.Second)}, nil
}

// countUsers returns the number of distinct users in each presence channel.
func (c *call) countUsers(channels []string) (map[string]int, error) {
	users := make(map[string]int, len(channels))
	for part := range slices.Chunk(channels, api.MaxCounted) {
		response, err := c.Do(&appv1.CountRequest{Channels: part})
		if err != nil {
			return nil, err
		}
		for _, one := range response.(*appv1.CountResponse).GetAnswers() {
			if e := one.GetError(); e != nil {
				return nil, api.NewError(e.GetCode(), e.GetMessage())
			}
			users[one.GetChannel()] = int(one.GetUsers())
		}
	}
	return users, nil
}

// countSubscribers returns the number of subscribed connections for each channel.
func (c *call) countSubscribers(channels []string) (map[string]int, error) {
	if len(channels) == 0 {
		return nil, nil
	}
	return c.gateway.Cluster.Subscribers(c.Context(), c.app.Tenant, channels)
}
