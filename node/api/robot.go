package api

import (
	"net/http"
	"time"
)

// maxRobotWait limits the wait for a change of the robot's state. A failed request to a peer is repeated
// only with the next call.
const maxRobotWait = 30 * time.Second

// startWait spares a program the error that its node is not ready, if both have just started.
const startWait = 3 * time.Second

// getRobot returns the robot's state once its tag differs from the parameter after, or the wait has ended.
func (s *Server) getRobot(r *http.Request) (any, error) {
	select {
	case <-s.n.Ready():
	case <-time.After(startWait):
	case <-r.Context().Done():
	}
	for timeout := time.After(maxRobotWait); ; {
		changed := s.n.Changed()
		state, err := s.n.RobotState(r.Context())
		if err != nil || state.Tag != r.FormValue("after") {
			return state, err
		}
		select {
		case <-changed:
		case <-timeout:
			return state, nil
		case <-r.Context().Done():
			return state, nil
		}
	}
}
