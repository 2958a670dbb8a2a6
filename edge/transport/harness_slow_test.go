//go:build slow

package transport

import (
	"hawser/actors/ports"
	"hawser/proto/cause"
)

func (c *counts) endedBy(end cause.End) (n int)    { c.with(func() { n = c.ended[end] }); return n }
func (c *counts) hurried() (n int)                 { c.with(func() { n = c.early }); return n }
func (c *counts) drops(r ports.DropReason) (n int) { c.with(func() { n = c.dropped[r] }); return n }
