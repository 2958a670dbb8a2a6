package client

import (
	"context"
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"

	clientv1 "hawser/proto/client/v1"
)

func TestEmptyTokenLogsOut(t *testing.T) {
	bubble(t, func(t *testing.T, p Protocol) {
		var seen recorder
		f, token := newFake(t), "ann"
		f.onConnect = func(m *clientv1.Connect) *clientv1.ServerMessage {
			seen.add("connect %q %q", m.Token, m.ResumeToken)
			answer := connectedAnswer(0)
			answer.GetConnected().User = m.Token
			return answer
		}
		f.onRPC = func(*clientv1.Rpc) (*clientv1.ServerMessage, bool) { return nil, false }
		left := make(chan string, 2)
		c := start(t, f, func(cfg *Config) {
			quiet(p)(cfg)
			cfg.Token = func(context.Context, TokenReason) (string, error) { return token, nil }
			cfg.OnUserChange = func(_ context.Context, previous string) { left <- previous }
		})
		connect(t, c)
		f.onSubscribe = func(string) *clientv1.Error {
			last := f.history[len(f.history)-1].GetSubscribe()
			seen.add("subscribe %q %q", last.Token, last.Data)
			return nil
		}
		_, err := c.SubscribeWith(t.Context(), SubscriptionConfig{Channel: "room", Handler: seen.handler(), MemberData: []byte("1"),
			TokenFunc: func(context.Context, string) (string, error) { return "for " + token, nil }})
		if err != nil {
			t.Fatal(err)
		}
		streamed := make(chan error)
		go func() { streamed <- streamError(c.Stream(t.Context(), "a.b", nil)) }()
		synctest.Wait()
		token = ""
		if err := c.RefreshToken(t.Context()); err != nil || c.Session().User != "" || <-left != "ann" {
			t.Errorf("got %v and the session %+v, want an anonymous one", err, c.Session())
		}
		if err := <-streamed; !errors.Is(err, ErrUserChanged) || errors.Is(err, ErrNotSent) {
			t.Errorf("stream: got %v, want ErrUserChanged for a sent command", err)
		}
		synctest.Wait()
		wantText(t, "commands", seen.text(), `connect "ann" ""`, `subscribe "for ann" "1"`, `connect "" ""`, `subscribe "for" ""`)
	})
}

// TestOfflineRefreshHoldsCommands switches the user while an attempt with the old token is under way.
func TestOfflineRefreshHoldsCommands(t *testing.T) {
	bubble(t, func(t *testing.T, p Protocol) {
		f, token := newFake(t), "ann"
		f.onConnect = func(m *clientv1.Connect) *clientv1.ServerMessage {
			answer := connectedAnswer(0)
			answer.GetConnected().User = m.Token
			return answer
		}
		dials := make(chan struct{}, 1)
		c := start(t, f, func(cfg *Config) {
			quiet(p)(cfg)
			cfg.Token = func(context.Context, TokenReason) (string, error) { return token, nil }
			cfg.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
				<-dials
				return f.dial(ctx, network, addr)
			}
		})
		dials <- struct{}{}
		connect(t, c)
		f.kill()
		<-time.After(time.Second)
		synctest.Wait()
		token = ""
		refreshed, published := make(chan error), make(chan error)
		go func() { refreshed <- c.RefreshToken(t.Context()) }()
		synctest.Wait()
		go func() { published <- c.Publish(t.Context(), "room", []byte("1")) }()
		synctest.Wait()
		close(dials)
		if err := <-published; !errors.Is(err, ErrUserChanged) || !errors.Is(err, ErrNotSent) {
			t.Errorf("got %v, want ErrUserChanged for a command that was not sent", err)
		}
		if err := <-refreshed; err != nil || c.Session().User != "" {
			t.Errorf("got %v and the session %+v, want an anonymous one", err, c.Session())
		}
	})
}

// TestLoginNamesTheUser includes an older node, whose response to the login has no user.
func TestLoginNamesTheUser(t *testing.T) {
	bubble(t, func(t *testing.T, p Protocol) {
		var seen recorder
		f, users := newFake(t), []string{"", "ann", "", "ann", "bob"}
		f.onConnect = func(*clientv1.Connect) *clientv1.ServerMessage {
			answer := connectedAnswer(0)
			answer.GetConnected().User = ""
			return answer
		}
		f.onRPC = func(*clientv1.Rpc) (*clientv1.ServerMessage, bool) {
			result := &clientv1.RpcResult{User: users[0]}
			users = users[1:]
			return &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Rpc{Rpc: result}}, true
		}
		c := start(t, f, func(cfg *Config) {
			quiet(p)(cfg)
			cfg.Login = &Login{Method: "auth.login"}
			cfg.OnUserChange = func(_ context.Context, previous string) { seen.add("left %s", previous) }
		})
		connect(t, c)
		for range 4 {
			f.kill()
			pass(time.Minute)
			seen.add("%s", c.Session().User)
		}
		wantText(t, "users", seen.text(), "ann", "ann", "ann", "left ann", "bob")
	})
}
