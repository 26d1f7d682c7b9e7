package selfupdate

import (
	"errors"
	"slices"

	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/update"
)

// environmentFile, followed by a slot's name, holds the environment of the application in that slot.
const environmentFile = "environment-"

// errRejected is the result of the probe for an application that runs with environment.Previous.
var errRejected = errors.New("exited at each start with its new settings, and runs with the previous ones")

// An environment holds an application's variables as NAME=value pairs. A bad value may end the application
// before its node can roll the value back, so new variables get a limited number of starts.
type environment struct {
	Variables []string `json:"variables"`
	// OnTrial is set until the application has run stably with Variables. Starts counts its starts
	// meanwhile, and Previous holds the variables to return to.
	OnTrial  bool     `json:"on_trial,omitempty"`
	Starts   int      `json:"starts,omitempty"`
	Previous []string `json:"previous,omitempty"`
}

func (e environment) rejected() bool { return e.OnTrial && e.Starts > update.MaxAttempts }

// effective returns the variables with which the application starts.
func (e environment) effective() []string {
	if e.rejected() {
		return e.Previous
	}
	return e.Variables
}

// editEnvironment changes the stored environment of a slot, and returns the result. It replaces a damaged
// file, but returns the error.
func (h Home) editEnvironment(s update.Slot, change func(*environment)) (environment, error) {
	path := h.path(environmentFile + s.String())
	was, _, unread := statedir.Load[environment](path)
	e := was
	if change(&e); unread == nil && e.OnTrial == was.OnTrial && e.Starts == was.Starts && slices.Equal(e.Variables, was.Variables) {
		return e, nil
	}
	return e, errors.Join(unread, statedir.Save(path, e))
}
