package api

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	appv1 "hawser/proto/app/v1"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
	"hawser/proto/names"
	"hawser/proto/tags"
	"hawser/proto/trace"
)

// Limits of one call.
const (
	MaxItems    = 1000 // channels of a broadcast, commands of a batch
	MaxCounted  = 100  // channels of a count, and of a subscribe or unsubscribe
	maxKeyBytes = 128  // of an idempotency key; it goes into a header of NATS

	defaultPage, maxPage = 100, 1000 // publications of a history page, as for clients
)

// answer waits for the result of work that was begun.
type answer func(ctx context.Context) (proto.Message, error)

// failed is the answer to what was refused at once.
func failed(err error) answer {
	return func(context.Context) (proto.Message, error) { return nil, err }
}

// finished is the answer to what is over.
func finished(m proto.Message, err error) answer {
	return func(context.Context) (proto.Message, error) { return m, err }
}

// result is what a done callback got.
type result[T any] struct {
	value T
	err   error
}

// await returns what comes on done, or why ctx ended.
func await[T any](ctx context.Context, done <-chan result[T]) (T, error) {
	select {
	case r := <-done:
		return r.value, r.err
	case <-ctx.Done():
	}
	select {
	case r := <-done: // a known result is better than a timeout
		return r.value, r.err
	default:
		var none T
		return none, errTimeout
	}
}

// begin starts the work of a request, and does not wait for its end. A publication
// or direct message first waits for room in s.pending.
func (s *Server) begin(ctx context.Context, k *Key, q proto.Message) answer {
	if q, ok := q.(*appv1.BatchRequest); ok {
		return s.batch(ctx, k, q)
	}
	if scope := scopeOf(q); !slices.Contains(k.Scopes, scope) {
		return failed(refusal(403, fmt.Sprintf("the key %s has no scope %s", k.Name, scope)))
	}
	tenant, err := k.tenantOf(q.(interface{ GetTenant() string }).GetTenant())
	if err != nil {
		return failed(err)
	}
	switch q := q.(type) {
	case *appv1.PublishRequest:
		return s.publish(ctx, tenant, q)
	case *appv1.BroadcastRequest:
		return s.broadcast(ctx, tenant, q)
	case *appv1.HistoryRequest:
		return s.history(tenant, q)
	case *appv1.PresenceRequest:
		return s.presence(tenant, q.GetChannel())
	case *appv1.CountRequest:
		return s.count(tenant, q)
	case *appv1.SessionsRequest:
		return s.sessions(tenant, q)
	case *appv1.SendRequest:
		return s.send(ctx, tenant, q)
	case *appv1.DisconnectRequest:
		return s.disconnect(tenant, q)
	case *appv1.SubscribeRequest:
		return s.subscribe(tenant, q)
	case *appv1.UnsubscribeRequest:
		return s.unsubscribe(tenant, q)
	case *appv1.RefreshRequest:
		return s.refresh(tenant, q)
	case *appv1.BlockRequest:
		return s.block(tenant, q)
	case *appv1.UnblockRequest:
		return s.unblock(tenant, q)
	case *appv1.BlockedRequest:
		return s.blocked(tenant, q)
	case *appv1.ChannelsRequest:
		return s.channels(tenant, q)
	}
	return failed(fmt.Errorf("app: %T has no method", q)) // see methods
}

// scopeOf is what a key needs for a request that is no batch.
func scopeOf(q proto.Message) Scope {
	switch q.(type) {
	case *appv1.PublishRequest, *appv1.BroadcastRequest, *appv1.SendRequest:
		return ScopePublish
	case *appv1.DisconnectRequest, *appv1.SubscribeRequest, *appv1.UnsubscribeRequest, *appv1.RefreshRequest, *appv1.BlockRequest, *appv1.UnblockRequest:
		return ScopeUsers
	}
	return ScopeRead
}

// publication is the part that PublishRequest and BroadcastRequest have in common.
type publication interface {
	GetData() []byte
	GetIdempotencyKey() string
	GetSender() *clientv1.Sender
	GetTags() map[string]string
}

func checkPublication(q publication) error {
	if n := len(q.GetIdempotencyKey()); n > maxKeyBytes {
		return refusal(400, fmt.Sprintf("idempotency_key has %d bytes: want at most %d", n, maxKeyBytes))
	}
	if !isPrintable(q.GetIdempotencyKey()) {
		return refusal(400, "idempotency_key: want printable ASCII without spaces")
	}
	if user := q.GetSender().GetUser(); user != "" {
		if err := names.CheckUser(user); err != nil {
			return refusal(400, "sender: "+err.Error())
		}
	}
	if err := codec.CheckClaims(q.GetSender().GetClaims()); err != nil {
		return refusal(400, "sender: "+err.Error())
	}
	if err := tags.Check(q.GetTags()); err != nil {
		return refusal(400, err.Error())
	}
	return nil
}

func (s *Server) publish(ctx context.Context, tenant string, q *appv1.PublishRequest) answer {
	if err := checkPublication(q); err != nil {
		return failed(err)
	}
	return s.publishTo(ctx, tenant, q.GetChannel(), q)
}

// publishTo starts a publication that passed checkPublication.
func (s *Server) publishTo(ctx context.Context, tenant, channel string, q publication) answer {
	if _, err := s.access.Load().rule(channel); err != nil {
		return failed(err)
	}
	release, err := s.pending.reservePublication(ctx, tenant, len(q.GetData()))
	if err != nil {
		return failed(err)
	}
	done := make(chan result[*appv1.PublishResponse], 1)
	p := &clientv1.Publication{Channel: channel, Sender: q.GetSender(), Tags: q.GetTags(), Data: q.GetData()}
	p.Traceparent, p.Tracestate = trace.Split(trace.CarrierOf(ctx))
	s.broker.Publish(tenant, q.GetIdempotencyKey(), p, func(err error) {
		release()
		if err == nil {
			s.recorder.AppPublished()
		}
		done <- result[*appv1.PublishResponse]{&appv1.PublishResponse{}, err}
	})
	return func(ctx context.Context) (proto.Message, error) { return await(ctx, done) }
}

var errUnknownChannel = refusal(404, "unknown channel: no rule of channels has it")

// isPrintable reports whether text can be the value of a header as it is.
func isPrintable(text string) bool {
	for i := range len(text) {
		if text[i] <= ' ' || text[i] > '~' {
			return false
		}
	}
	return true
}

func (s *Server) broadcast(ctx context.Context, tenant string, q *appv1.BroadcastRequest) answer {
	if err := cmp.Or(checkItems("channels", len(q.GetChannels()), MaxItems), checkPublication(q)); err != nil {
		return failed(err)
	}
	begun := make([]answer, len(q.GetChannels()))
	for i, channel := range q.GetChannels() {
		if ctx.Err() != nil {
			begun[i] = failed(errNotStarted)
			continue
		}
		begun[i] = s.publishTo(ctx, tenant, channel, q)
	}
	return func(ctx context.Context) (proto.Message, error) {
		all := &appv1.BroadcastResponse{}
		for i, wait := range begun {
			_, err := wait(ctx)
			if err != nil {
				all.Failed++
			}
			all.Answers = append(all.Answers, &appv1.BroadcastResponse_Answer{Channel: q.GetChannels()[i], Error: s.recordItem(ctx, err)})
		}
		return all, nil
	}
}

func checkItems(name string, n, most int) error {
	if n < 1 || n > most {
		return refusal(400, fmt.Sprintf("%s has %d items: want 1 to %d", name, n, most))
	}
	return nil
}

// batch starts the commands in their order. It starts no command after ctx has ended, so
// the work does not continue after the response or after the caller has gone.
func (s *Server) batch(ctx context.Context, k *Key, q *appv1.BatchRequest) answer {
	if err := checkItems("commands", len(q.GetCommands()), MaxItems); err != nil {
		return failed(err)
	}
	begun := make([]answer, len(q.GetCommands()))
	done := 0 // of begun
	finish := func(end int) {
		for ; done < end; done++ {
			begun[done] = finished(begun[done](ctx))
		}
	}
	for i, command := range q.GetCommands() {
		body := requestOf(command)
		// A command about users changes who receives publications, so it runs alone.
		alone := body != nil && scopeOf(body) == ScopeUsers
		if alone {
			finish(i)
		}
		switch {
		case body == nil:
			begun[i] = failed(errEmptyCommand)
		case ctx.Err() != nil:
			begun[i] = failed(errNotStarted)
		default:
			begun[i] = s.begin(ctx, k, body)
		}
		if alone {
			finish(i + 1)
		}
	}
	return func(ctx context.Context) (proto.Message, error) {
		all := &appv1.BatchResponse{}
		for i, wait := range begun {
			done, err := wait(ctx)
			if err != nil {
				all.Failed++
			}
			all.Answers = append(all.Answers, batchAnswer(bodyOf(q.GetCommands()[i]), done, s.recordItem(ctx, err)))
		}
		return all, nil
	}
}

var errEmptyCommand = refusal(400, "the command is empty: want one such as publish")

// bodyOf is the member that a command has; nil: none.
func bodyOf(command *appv1.BatchRequest_Command) protoreflect.FieldDescriptor {
	m := command.ProtoReflect()
	return m.WhichOneof(m.Descriptor().Oneofs().Get(0))
}

// requestOf returns the request in a command, or nil if the command is empty.
func requestOf(command *appv1.BatchRequest_Command) proto.Message {
	field := bodyOf(command)
	if field == nil {
		return nil
	}
	return command.ProtoReflect().Get(field).Message().Interface()
}

// batchAnswer has the result in the member that has the name of the command's.
func batchAnswer(command protoreflect.FieldDescriptor, done proto.Message, failure *clientv1.Error) *appv1.BatchResponse_Answer {
	if failure != nil {
		return &appv1.BatchResponse_Answer{Body: &appv1.BatchResponse_Answer_Error{Error: failure}}
	}
	answer := &appv1.BatchResponse_Answer{}
	m := answer.ProtoReflect()
	m.Set(m.Descriptor().Fields().ByName(command.Name()), protoreflect.ValueOfMessage(done.ProtoReflect()))
	return answer
}

func (s *Server) history(tenant string, q *appv1.HistoryRequest) answer {
	rule, err := s.access.Load().rule(q.GetChannel())
	switch {
	case err != nil:
		return failed(err)
	case q.GetNewest() && q.GetSince() != nil:
		return failed(refusal(400, "newest and since: want one of them"))
	case q.GetBefore() != nil && q.GetSince() != nil:
		return failed(refusal(400, "before and since: want one of them"))
	case q.GetLimit() > maxPage:
		return failed(refusal(400, fmt.Sprintf("limit %d: want at most %d", q.GetLimit(), maxPage)))
	}
	filter, err := tags.Compile(q.GetFilter())
	if err != nil {
		return failed(refusal(400, err.Error()))
	}
	ask := &clientv1.GetHistory{Channel: q.GetChannel(), Since: q.GetSince(), Before: q.GetBefore(), Newest: q.GetNewest() || q.GetBefore() != nil,
		Limit: cmp.Or(q.GetLimit(), defaultPage)}
	done := make(chan result[*clientv1.History], 1)
	s.broker.History(tenant, ask, func(h *clientv1.History, err error) { done <- result[*clientv1.History]{h, err} })
	return func(ctx context.Context) (proto.Message, error) {
		h, err := await(ctx, done)
		if err != nil {
			return nil, err
		}
		return &appv1.HistoryResponse{Publications: filter.Pick(h.GetPublications()), Position: h.GetPosition(), Earlier: h.GetEarlier(),
			More: h.GetMore(), Gap: h.GetGap(), Bytes: rule.Bytes}, nil
	}
}

func (s *Server) presence(tenant, channel string) answer {
	switch rule, err := s.access.Load().rule(channel); {
	case err != nil:
		return failed(err)
	case !rule.Presence:
		return failed(refusal(403, "this channel has no presence: set presence in its rule of channels"))
	}
	done := make(chan result[*appv1.PresenceResponse], 1)
	s.cluster.Members(tenant, channel, func(members []*clientv1.Member, total int, err error) {
		done <- result[*appv1.PresenceResponse]{&appv1.PresenceResponse{Members: members, Total: uint32(total)}, err}
	})
	return func(ctx context.Context) (proto.Message, error) { return await(ctx, done) }
}

func (s *Server) count(tenant string, q *appv1.CountRequest) answer {
	if err := checkItems("channels", len(q.GetChannels()), MaxCounted); err != nil {
		return failed(err)
	}
	begun := make([]answer, len(q.GetChannels()))
	for i, channel := range q.GetChannels() {
		begun[i] = s.presence(tenant, channel)
	}
	return func(ctx context.Context) (proto.Message, error) {
		all := &appv1.CountResponse{}
		for i, wait := range begun {
			one := &appv1.CountResponse_Answer{Channel: q.GetChannels()[i]}
			if p, err := wait(ctx); err != nil {
				one.Error = s.recordItem(ctx, err)
			} else {
				one.Total = p.(*appv1.PresenceResponse).GetTotal()
			}
			all.Answers = append(all.Answers, one)
		}
		return all, nil
	}
}

func (s *Server) send(ctx context.Context, tenant string, q *appv1.SendRequest) answer {
	if err := checkTarget(q); err != nil {
		return failed(err)
	}
	release, err := s.pending.reserveSend(ctx, tenant, len(q.GetData()))
	if err != nil {
		return failed(err)
	}
	done := make(chan result[*appv1.SendResponse], 1)
	end := func(delivered bool, err error) {
		release()
		done <- result[*appv1.SendResponse]{&appv1.SendResponse{Delivered: delivered}, err}
	}
	if q.GetUser() != "" {
		s.broker.SendUser(tenant, q.GetUser(), q.GetData(), end)
	} else {
		s.broker.SendSession(tenant, q.GetSession(), q.GetData(), end)
	}
	return func(ctx context.Context) (proto.Message, error) { return await(ctx, done) }
}

func (s *Server) sessions(tenant string, q *appv1.SessionsRequest) answer {
	if err := cmp.Or(checkUser(q.GetUser()), checkAfter(q.GetAfter())); err != nil {
		return failed(err)
	}
	return func(ctx context.Context) (proto.Message, error) {
		page, err := s.cluster.Sessions(ctx, tenant, q.GetUser(), q.GetAfter())
		if err != nil {
			return nil, err
		}
		return page, nil
	}
}

// disconnect ends the sessions of a user one after the other.
func (s *Server) disconnect(tenant string, q *appv1.DisconnectRequest) answer {
	if err := checkTarget(q); err != nil {
		return failed(err)
	}
	return func(ctx context.Context) (proto.Message, error) {
		s.cluster.Forget(ctx, tenant, q.GetUser(), q.GetSession()) // first: a client that may come back does so at once
		done := &appv1.DisconnectResponse{}
		if q.GetSession() != "" {
			had, err := s.cluster.Kick(ctx, tenant, q.GetSession())
			if had {
				done.Sessions = 1
			}
			return done, err
		}
		for after, more := "", true; more; {
			page, err := s.cluster.Sessions(ctx, tenant, q.GetUser(), after)
			if err != nil {
				return nil, err
			}
			more = page.GetMore()
			for _, session := range page.GetSessions() {
				if ctx.Err() != nil {
					return nil, errTimeout
				}
				had, err := s.cluster.Kick(ctx, tenant, session.GetSession())
				if err != nil {
					return nil, err
				}
				if had {
					done.Sessions++
				}
				after = session.GetSession()
			}
		}
		return done, nil
	}
}
