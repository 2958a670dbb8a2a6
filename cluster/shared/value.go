// Package shared keeps a copy of a value on each node, for data that needs no agreement through
// Raft. Two nodes converge by exchanging their copies and merging them.
//
// The owner of a [Value] decides when to exchange it and with which node. The package starts no
// goroutines.
package shared

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"sync"
	"sync/atomic"

	"hawser/cluster/nodecall"
	"hawser/proto/textfile"
)

// Config describes a Value. A copy is never modified after it has been passed to a Value.
type Config[T any] struct {
	// Merge combines this node's copy with one from another node. It returns own if the other
	// copy adds nothing. Repeating a merge must not change the result.
	Merge func(own, other *T) (*T, error)

	// Exchange is the call that fetches another node's copy, or the part that this node lacks.
	Exchange  nodecall.Method[[]byte, *T]
	Transport nodecall.Transport

	// File is the path of this node's copy, in the encoding of Stored. Only its owner can read the
	// file. If File is empty, the value is kept only in memory.
	File   string
	Stored nodecall.Codec[*T]
}

// Value is this node's copy of a shared value. It is safe for concurrent use.
type Value[T any] struct {
	cfg     Config[T]             // immutable
	current atomic.Pointer[T]     // never nil; replaced while holding mu
	saveErr atomic.Pointer[error] // result of the last save; replaced while holding mu

	mu      sync.Mutex // held while the file is written
	asideAs string     // guarded by mu; the name that the file must get before it is replaced
}

// Open loads a Value from its file. If the file does not exist, the Value holds the zero T. If
// the file is unreadable, Open returns both the error and a usable Value with the zero T.
func Open[T any](c Config[T]) (*Value[T], error) {
	v := &Value[T]{cfg: c}
	v.current.Store(new(T))
	if c.File == "" {
		return v, nil
	}
	data, err := os.ReadFile(c.File)
	if errors.Is(err, fs.ErrNotExist) {
		return v, nil
	} else if err != nil {
		return v, err
	}
	stored, err := c.Stored.Decode(data)
	if err == nil {
		v.current.Store(stored)
	}
	return v, err
}

// Load returns the current copy. It does not block.
func (v *Value[T]) Load() *T { return v.current.Load() }

// Update replaces the copy with the result of change. It saves a new copy before Load returns it,
// but the change takes effect even if the file cannot be written.
func (v *Value[T]) Update(change func(own *T) *T) {
	v.mu.Lock()
	defer v.mu.Unlock()
	own := v.Load()
	if next := change(own); next != own {
		v.save(next)
		v.current.Store(next)
	}
}

// Merge merges another node's copy into this one. After an error, the value is unchanged.
func (v *Value[T]) Merge(other *T) (err error) {
	v.Update(func(own *T) (merged *T) {
		if merged, err = v.cfg.Merge(own, other); err != nil {
			return own
		}
		return merged
	})
	return err
}

// Exchange sends a request to a node, merges the copy in its response, and returns that copy. The
// request may be empty, describe what this node has, or carry this node's copy.
func (v *Value[T]) Exchange(ctx context.Context, node string, request []byte) (*T, error) {
	other, err := v.cfg.Exchange.Call(ctx, v.cfg.Transport, node, request)
	if err != nil {
		return nil, err
	}
	return other, v.Merge(other)
}

// SaveError returns an error if the file is out of date. It does not block.
func (v *Value[T]) SaveError() error {
	if err := v.saveErr.Load(); err != nil {
		return *err
	}
	return nil
}

// RetrySave writes the file if it is out of date.
func (v *Value[T]) RetrySave() {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.SaveError() != nil {
		v.save(v.Load())
	}
}

// SetAside renames a file that Open could not read. The file is not replaced until that has succeeded.
func (v *Value[T]) SetAside(path string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.asideAs = path
	_ = v.moveAside() // save tries again and reports a failure
}

func (v *Value[T]) moveAside() error {
	if v.asideAs != "" {
		if err := os.Rename(v.cfg.File, v.asideAs); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	v.asideAs = ""
	return nil
}

func (v *Value[T]) save(value *T) {
	if v.cfg.File == "" {
		return
	}
	data, err := v.cfg.Stored.Encode(value)
	if err = errors.Join(err, v.moveAside()); err == nil {
		err = textfile.Replace(v.cfg.File, data)
	}
	v.saveErr.Store(&err)
}
