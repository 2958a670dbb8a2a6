//go:build !linux

package bench

import "errors"

const pollOffered = false

func newPollEngine(*swarm) (engine, error) {
	return nil, errors.New("bench: the poll engine requires Linux; use --engine auto or --engine goroutine")
}
