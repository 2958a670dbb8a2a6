package adminclient

import (
	"context"
	"encoding/json"
	"net/url"
	"strconv"

	"hawser/cluster/admin/api"
)

func channelPath(tenant, channel, rest string) string {
	if channel == "." || channel == ".." || channel == "/" {
		channel = "*" + channel // these names cannot be path segments, even if they are escaped
	}
	return "/v1/channels/" + url.PathEscape(tenant) + "/" + url.PathEscape(channel) + rest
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

// Channel returns a channel's rule, subscribers and history status.
func (c *Client) Channel(ctx context.Context, tenant, channel string, opts ...Option) (*api.Channel, error) {
	return call[api.Channel](ctx, c, get, channelPath(tenant, channel, ""), nil, nil, opts)
}

// TraceMessage returns the delivery status of a publication in a channel's history. The
// publication is identified by seq, or by its Nats-Msg-Id if seq is 0.
func (c *Client) TraceMessage(ctx context.Context, tenant, channel string, seq uint64, id string, opts ...Option) (*api.MessageTrace, error) {
	query := url.Values{"seq": {strconv.FormatUint(seq, 10)}}
	if seq == 0 {
		query = url.Values{"message_id": {id}}
	}
	return call[api.MessageTrace](ctx, c, get, channelPath(tenant, channel, "/trace"), query, nil, opts)
}

// Messages returns the most recent publications in a channel's history. If limit is 0, it
// returns up to 20 publications.
func (c *Client) Messages(ctx context.Context, tenant, channel string, limit int, opts ...Option) (*api.Messages, error) {
	query := url.Values{}
	if limit > 0 {
		query.Set("limit", strconv.Itoa(limit))
	}
	return call[api.Messages](ctx, c, get, channelPath(tenant, channel, "/messages"), query, nil, opts)
}

// StateKeys returns the keys of a state channel that start with prefix. If limit is 0, it
// returns up to 100 keys.
func (c *Client) StateKeys(ctx context.Context, tenant, channel, prefix string, limit int, opts ...Option) (*api.StateKeys, error) {
	query := url.Values{"prefix": {prefix}}
	if limit > 0 {
		query.Set("limit", strconv.Itoa(limit))
	}
	return call[api.StateKeys](ctx, c, get, channelPath(tenant, channel, "/state"), query, nil, opts)
}

// Publish sends JSON data to the subscribers of a channel.
func (c *Client) Publish(ctx context.Context, tenant, channel string, data json.RawMessage, opts ...Option) (*api.Published, error) {
	return call[api.Published](ctx, c, post, channelPath(tenant, channel, "/messages"), nil, api.PublishMessage{Data: data}, opts)
}

// PurgeChannel deletes a channel's history, or all keys of a state channel.
func (c *Client) PurgeChannel(ctx context.Context, tenant, channel string, opts ...Option) (*api.Purged, error) {
	return call[api.Purged](ctx, c, del, channelPath(tenant, channel, "/messages"), nil, nil, opts)
}

// RetiredStreams returns the streams that no channel rule uses any more.
func (c *Client) RetiredStreams(ctx context.Context, opts ...Option) (*api.RetiredStreams, error) {
	return call[api.RetiredStreams](ctx, c, get, "/v1/retired-streams", nil, nil, opts)
}

// DeleteRetiredStream deletes a retired stream with its data.
func (c *Client) DeleteRetiredStream(ctx context.Context, name string, opts ...Option) (*api.DeletedStream, error) {
	return call[api.DeletedStream](ctx, c, del, "/v1/retired-streams/"+url.PathEscape(name), nil, nil, opts)
}
