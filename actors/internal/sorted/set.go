// Package sorted provides an ordered set, from which a page can be read without visiting the other elements.
package sorted

import (
	"iter"
	"slices"
	"sort"
)

// blockSize is the maximum number of elements in a block. An insertion moves half a block on average.
const blockSize = 256

// An Order compares elements. Compare returns a negative number if a comes first, and 0 if both have the same
// key. It is called on the zero value. An element's key must not change while it is in a Set.
type Order[T any] interface{ Compare(a, b T) int }

// A Set holds elements with distinct keys in order. The zero value is empty. It is not safe for concurrent use.
type Set[T any, O Order[T]] struct {
	order  O
	blocks [][]T // in order; none is empty
}

// search returns the position of the first element that has reached a bound, or the end of the last block. The
// set must not be empty.
func (s *Set[T, O]) search(hasReached func(T) bool) (block, index int) {
	block = sort.Search(len(s.blocks)-1, func(i int) bool { return hasReached(s.blocks[i][len(s.blocks[i])-1]) })
	elements := s.blocks[block]
	return block, sort.Search(len(elements), func(i int) bool { return hasReached(elements[i]) })
}

// find returns the position of the element with the key of e, or else the position at which e belongs.
func (s *Set[T, O]) find(e T) (block, index int, found bool) {
	if len(s.blocks) == 0 {
		return 0, 0, false
	}
	block, index = s.search(func(other T) bool { return s.order.Compare(other, e) >= 0 })
	return block, index, index < len(s.blocks[block]) && s.order.Compare(s.blocks[block][index], e) == 0
}

// Put adds e, or replaces the element with the same key.
func (s *Set[T, O]) Put(e T) {
	switch block, index, found := s.find(e); {
	case found:
		s.blocks[block][index] = e
	case len(s.blocks) == 0:
		s.blocks = [][]T{{e}}
	case len(s.blocks[block]) == blockSize:
		full := s.blocks[block]
		s.blocks = slices.Replace(s.blocks, block, block+1,
			slices.Clone(full[:blockSize/2]), slices.Clone(full[blockSize/2:]))
		s.Put(e)
	default:
		s.blocks[block] = slices.Insert(s.blocks[block], index, e)
	}
}

// Delete removes the element with the key of e, if there is one.
func (s *Set[T, O]) Delete(e T) {
	block, index, found := s.find(e)
	if !found {
		return
	}
	switch rest := slices.Delete(s.blocks[block], index, index+1); {
	case len(rest) == 0:
		s.blocks = slices.Delete(s.blocks, block, block+1)
	case len(rest) < cap(rest)/4:
		s.blocks[block] = slices.Clone(rest) // releases the unused memory
	default:
		s.blocks[block] = rest
	}
}

// From yields the elements in order, starting with the first for which hasReached is true. That function must be true
// for all later elements too. The set must not change during the iteration.
func (s *Set[T, O]) From(hasReached func(T) bool) iter.Seq[T] {
	return func(yield func(T) bool) {
		if len(s.blocks) == 0 {
			return
		}
		for block, index := s.search(hasReached); block < len(s.blocks); block, index = block+1, 0 {
			for _, e := range s.blocks[block][index:] {
				if !yield(e) {
					return
				}
			}
		}
	}
}
