package messaging

import (
	"testing"

	"hawser/actors/ports"
	clientv1 "hawser/proto/client/v1"
)

// answeringCluster completes every call at once, and counts the effects that remain.
type answeringCluster struct {
	ports.Broker
	ports.States
	effects int
}

func (c *answeringCluster) PublishChannel(_ string, _ *clientv1.Publication, done func(*clientv1.Position, error)) {
	c.effects++
	done(nil, nil)
}

func (c *answeringCluster) PublishApp(_ string, _ *clientv1.Publication, _ string, done func(error)) {
	c.effects++
	done(nil)
}

func (c *answeringCluster) Request(_, _, _, _, _, _ string, _ []byte, done func([]byte, error)) {
	c.effects++
	done(nil, nil)
}

func (*answeringCluster) Fetch(_, _ string, _ *clientv1.Position, done func([]*clientv1.Publication, bool, error)) {
	done([]*clientv1.Publication{{}}, true, nil)
}

func (*answeringCluster) History(_ string, _ *clientv1.GetHistory, done func(*clientv1.History, error)) {
	done(new(clientv1.History), nil)
}

func (c *answeringCluster) Watch(_, _ string, ready func(error)) {
	c.effects++
	ready(nil)
}

func (c *answeringCluster) Unwatch(_, _ string) { c.effects-- }

func (c *answeringCluster) Update(_ string, _ *clientv1.Update, _, _ string, _ bool, done func(*clientv1.Position, error)) {
	c.effects++
	done(nil, nil)
}

func TestClientsOfCutOffNodeDoNotReachTheCluster(t *testing.T) {
	for isCutOff, want := range map[bool]struct{ failures, effects int }{false: {0, 5}, true: {7, 0}} {
		cluster, failures := new(answeringCluster), 0
		check := func() bool { return isCutOff }
		broker, states := clientBroker{cluster, check}, clientStates{cluster, check}
		count := func(err error) {
			if err != nil {
				failures++
			}
		}
		stored := func(_ *clientv1.Position, err error) { count(err) }
		broker.PublishChannel("demo", nil, stored)
		broker.PublishApp("demo", nil, "", count)
		broker.Request("demo", "", "", "", "", "", nil, func(_ []byte, err error) { count(err) })
		broker.Fetch("demo", "a", nil, func(_ []*clientv1.Publication, _ bool, err error) { count(err) })
		broker.History("demo", nil, func(_ *clientv1.History, err error) { count(err) })
		states.Watch("demo", "a", count)
		states.Update("demo", nil, "", "", false, stored)
		if failures != want.failures || cluster.effects != want.effects {
			t.Errorf("cut off: %v, got %d failures and %d effects, want %v", isCutOff, failures, cluster.effects, want)
		}
	}
}
