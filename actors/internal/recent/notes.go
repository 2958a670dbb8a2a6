package recent

import (
	"container/list"
	"strings"
	"sync"
)

// Limits of Notes. At a limit, the entry that was written least recently is dropped.
const (
	MaxNotedTenants = 64
	MaxNotedNames   = 128 // per tenant
)

// Notes holds a value for the names that each tenant has used most recently. The zero value is
// empty and has allocated nothing. It is safe for concurrent use.
type Notes[V any] struct {
	mu      sync.Mutex
	tenants newest[newest[V]]
}

// Update lets change modify the value of a name, which is zero at first.
func (n *Notes[V]) Update(tenant, name string, change func(*V)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	change(n.tenants.touch(tenant, MaxNotedTenants).touch(name, MaxNotedNames))
}

// Each calls visit for the values of a tenant, or of all tenants if the name is empty.
func (n *Notes[V]) Each(tenant string, visit func(tenant, name string, value *V)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.tenants.each(func(owner string, names *newest[V]) {
		if tenant == "" || tenant == owner {
			names.each(func(name string, value *V) { visit(owner, name, value) })
		}
	})
}

// newest is a map that keeps the keys that were touched last.
type newest[V any] struct {
	byKey map[string]*list.Element
	order list.List // of *keyed[V], newest first
}

type keyed[V any] struct {
	key   string
	value V
}

func (m *newest[V]) touch(key string, limit int) *V {
	if m.byKey == nil {
		m.byKey = map[string]*list.Element{}
	}
	e := m.byKey[key]
	if e == nil {
		if e = m.order.Back(); len(m.byKey) < limit {
			e = m.order.PushBack(new(keyed[V]))
		} else {
			delete(m.byKey, e.Value.(*keyed[V]).key)
		}
		key = strings.Clone(key) // the key may be part of a large request
		m.byKey[key], *e.Value.(*keyed[V]) = e, keyed[V]{key: key}
	}
	m.order.MoveToFront(e)
	return &e.Value.(*keyed[V]).value
}

func (m *newest[V]) each(visit func(key string, value *V)) {
	for e := m.order.Front(); e != nil; e = e.Next() {
		k := e.Value.(*keyed[V])
		visit(k.key, &k.value)
	}
}
