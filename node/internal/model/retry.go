package model

// RetrySchema is the schema of RetryStatus.
const RetrySchema = "starling.retry/v1"

// A RetryState describes whether a component can be retried, or how its retry is going.
type RetryState string

// The states of a retry.
const (
	RetryFailed   RetryState = "failed"   // the release has failed on the robot, and can be retried
	RetryUpdating RetryState = "updating" // the robot is preparing the release, or runs it on trial
	RetryWaiting  RetryState = "waiting"  // the update cannot proceed yet, and continues by itself
	RetryCurrent  RetryState = "current"  // the robot has committed the active release
	RetryRefused  RetryState = "refused"  // the robot may not switch to the release
)

// A RetryStatus lists the components of a robot, each with the state of a retry of its active release.
type RetryStatus struct {
	Schema     string           `json:"schema"`
	Node       string           `json:"node"`
	Components []RetryComponent `json:"components"`
}

// A RetryComponent is the state of a retry of one component's active release.
type RetryComponent struct {
	Component string     `cbor:"0,keyasint" json:"component"`
	State     RetryState `cbor:"1,keyasint" json:"state"`    // failed, updating, waiting, current or refused
	Accepted  bool       `cbor:"2,keyasint" json:"accepted"` // this request has started a retry
	Release   string     `cbor:"3,keyasint" json:"release"`  // the version that State refers to
	Phase     string     `cbor:"4,keyasint" json:"phase"`    // the phase of the robot's update
	Reason    string     `cbor:"5,keyasint" json:"reason"`   // the cause of a failure, a wait or a refusal
	Next      string     `cbor:"6,keyasint" json:"next"`     // suggested next step; may be empty
}
