//go:build !linux

package transport

import (
	"errors"

	"hawser/edge/transport/admission"
	"hawser/edge/transport/internal/relay"
)

// pollSupported indicates whether the poll engine is available on this system.
const pollSupported = false

func newPollEngines(Config, *admission.Admission, Deps, *relay.Guests) (poll, blocking Engine, err error) {
	return nil, nil, errors.ErrUnsupported
}
