package bench

// stampOrder follows the numbers of one channel at one peer: 0, 1, 2 and so on. The
// zero value expects 0.
type stampOrder struct {
	Next    uint32              // the number that is expected
	missing map[uint32]struct{} // numbers below Next that have not come
}

// orderVerdict is what a number was.
type orderVerdict uint8

// The verdicts.
const (
	InOrder    orderVerdict = iota
	Reordered               // a later one came first
	Duplicated              // it had come before
)

// See takes the next number that came.
func (o *stampOrder) See(n uint32) orderVerdict {
	switch {
	case n == o.Next:
		o.Next++
		return InOrder
	case n > o.Next:
		if o.missing == nil {
			o.missing = make(map[uint32]struct{})
		}
		for ; o.Next < n; o.Next++ {
			o.missing[o.Next] = struct{}{}
		}
		o.Next++
		return InOrder
	}
	if _, ok := o.missing[n]; ok {
		delete(o.missing, n)
		return Reordered
	}
	return Duplicated
}

// Lost is how many of the first sent numbers have not come.
func (o *stampOrder) Lost(sent uint32) int {
	n := len(o.missing)
	if sent > o.Next {
		n += int(sent - o.Next)
	}
	return n
}
