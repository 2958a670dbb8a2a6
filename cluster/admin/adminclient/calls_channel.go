package adminclient

import (
	"context"
	"net/url"
	"strconv"

	"hawser/cluster/admin/api"
)

func channelPath(tenant, channel, rest string) string {
	return "/v1/channels/" + url.PathEscape(tenant) + "/" + escapeChannel(channel) + rest
}

func escapeChannel(channel string) string {
	if channel == "." || channel == ".." || channel == "/" {
		channel = "*" + channel // these names cannot be path segments, even if they are escaped
	}
	return url.PathEscape(channel)
}

// Channels returns the busiest channels that have subscribers. If tenant is empty, the
// result covers all tenants. If limit is 0, the result includes up to 50 channels.
func (c *Client) Channels(ctx context.Context, tenant string, limit int, opts ...Option) (*api.Channels, error) {
	query := url.Values{}
	if tenant != "" {
		query.Set("tenant", tenant)
	}
	if limit > 0 {
		query.Set("limit", strconv.Itoa(limit))
	}
	return call[api.Channels](ctx, c, get, "/v1/channels", query, nil, opts)
}

// TraceMessage returns the delivery status of a publication in a channel's history. The
// publication is identified by seq, or by its Nats-Msg-Id if seq is 0.
func (c *Client) TraceMessage(
	ctx context.Context,
	tenant, channel string,
	seq uint64,
	id string,
	opts ...Option,
) (*api.MessageTrace, error) {
	query := url.Values{"seq": {strconv.FormatUint(seq, 10)}}
	if seq == 0 {
		query = url.Values{"message_id": {id}}
	}
	return call[api.MessageTrace](ctx, c, get, channelPath(tenant, channel, "/trace"), query, nil, opts)
}

// Messages returns the most recent publications in a channel's history. If limit is 0, it
// returns up to 20 publications.
func (c *Client) Messages(
	ctx context.Context,
	tenant, channel string,
	limit int,
	opts ...Option,
) (*api.Messages, error) {
	query := url.Values{}
	if limit > 0 {
		query.Set("limit", strconv.Itoa(limit))
	}
	return call[api.Messages](ctx, c, get, channelPath(tenant, channel, "/messages"), query, nil, opts)
}

// StateKeys returns the keys of a state channel that start with prefix. If limit is 0, it
// returns up to 100 keys.
func (c *Client) StateKeys(
	ctx context.Context,
	tenant, channel, prefix string,
	limit int,
	opts ...Option,
) (*api.StateKeys, error) {
	query := url.Values{"prefix": {prefix}}
	if limit > 0 {
		query.Set("limit", strconv.Itoa(limit))
	}
	return call[api.StateKeys](ctx, c, get, channelPath(tenant, channel, "/state"), query, nil, opts)
}
