//go:build !linux

package transport

import (
	"errors"

	"hawser/edge/transport/admission"
	"hawser/edge/transport/internal/relay"
)

// pollSupported indicates whether the poll engine is available on this system.
const pollSupported = false

func newPollEngine(Config, *admission.Admission, Deps, *relay.Guests) (Engine, error) {
	return nil, errors.ErrUnsupported
}
