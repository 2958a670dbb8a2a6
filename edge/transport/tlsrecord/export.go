package tlsrecord

import (
	"bytes"
	"errors"
	"fmt"

	handoverv1 "hawser/proto/support/handover/v1"
)

// Export returns the state of c, including its secrets, for Import in another process. It must not
// overlap with any other call. Once the state has been imported, c must never seal again, and
// the state must not be imported a second time, because either would reuse sequence numbers.
//
// Export returns nil if either half of c is closed.
func (c *Conn) Export() *handoverv1.Records {
	if c.err != nil || c.in.suite == 0 || c.out.suite == 0 {
		return nil
	}
	return &handoverv1.Records{
		Suite:           uint32(c.in.suite),
		Read:            c.in.export(),
		Write:           c.out.export(),
		Partial:         bytes.Clone(c.partial),
		MessageBytes:    uint32(c.messageBytes),
		UpdateRequested: c.updateRequested.Load(),
	}
}

// Import is called instead of Init to continue a connection from the result of Export. It
// overwrites the secrets in r, so that r cannot be imported again. If Import fails, c is closed.
func (c *Conn) Import(cache *Cache, r *handoverv1.Records) error {
	epoch := cache.epoch.Load()
	c.cache, c.in.firstEpoch, c.out.firstEpoch = cache, epoch, epoch
	err := errors.Join(c.in.restore(r.GetSuite(), r.GetRead()), c.out.restore(r.GetSuite(), r.GetWrite()))
	isOversized := r.GetMessageBytes() >= keyUpdateBytes || len(r.GetPartial()) > HeaderBytes+maxCiphertextBytes
	if err == nil && isOversized {
		err = errors.New("tlsrecord: the exported state has an invalid partial record")
	}
	if err != nil {
		c.Clear()
		return err
	}
	if len(r.GetPartial()) > 0 {
		c.partial = r.GetPartial()
	}
	c.messageBytes = uint8(r.GetMessageBytes())
	c.updateRequested.Store(r.GetUpdateRequested())
	return nil
}

func (k *keys) export() *handoverv1.Keys {
	s := suites[k.suite]
	return &handoverv1.Keys{
		Secret:   bytes.Clone(k.secret[:s.secretBytes]),
		Key:      bytes.Clone(k.key[:s.keyBytes]),
		Iv:       bytes.Clone(k.iv[:]),
		Sequence: k.sequence,
	}
}

// restore moves exported keys into k.
func (k *keys) restore(id uint32, from *handoverv1.Keys) error {
	s, known := suites[uint16(id)]
	if !known || len(from.GetSecret()) != s.secretBytes || len(from.GetKey()) != s.keyBytes ||
		len(from.GetIv()) != len(k.iv) {
		return fmt.Errorf("tlsrecord: the exported keys do not fit cipher suite %#04x", id)
	}
	k.suite, k.layout, k.sequence = uint16(id), s.layout, from.GetSequence()
	copy(k.secret[:], from.GetSecret())
	copy(k.key[:], from.GetKey())
	copy(k.iv[:], from.GetIv())
	clear(from.Secret)
	clear(from.Key)
	clear(from.Iv)
	from.Reset()
	return nil
}
