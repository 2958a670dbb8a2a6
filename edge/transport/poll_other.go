//go:build !linux

package transport

import (
	"errors"

	"hawser/edge/transport/admission"
	"hawser/edge/transport/internal/relay"
)

// pollSupported says that this system has the poll engine.
const pollSupported = false

func newPollEngine(Config, *admission.Admission, Deps, *relay.Guests) (Engine, error) {
	return nil, errors.ErrUnsupported
}
