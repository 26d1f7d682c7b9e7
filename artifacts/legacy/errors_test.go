package legacy

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/cause"
)

// The reasons are those of released agents.
func TestProblem(t *testing.T) {
	const refused = "node: refused by the swarm: consensus: the decision does not hold: "
	for _, c := range []struct {
		result, reason string
		code           cause.Code
		counter        uint64
	}{
		{"usage", "no POST /v1/publish", cause.OlderAgent, 0},
		{"usage", `node: cannot be done like this: the body is not the JSON that is wanted: json: unknown field "beside"`, cause.OlderAgent, 0},
		{"usage", "node: cannot be done like this: this node's operator's key does not count in the swarm; starling key ls says why", cause.OperatorKeyInvalid, 0},
		{"usage", `node: invalid request: no component "r07" on this node (components: app)`, cause.UnknownComponent, 0},
		{"refused", refused + "rollout: intent was seen before: counter 7, key 9c41e7a2 has used 50", cause.CounterUsed, 50},
		{"refused", refused + "rollout: intent was seen before: counter 7 of key 9c41e7a2: rollout: already applied", cause.CounterUsed, 0},
		{"refused", refused + "rollout: made against what is not current: the plan is based on member list 3", cause.RequestOutdated, 0},
		{"refused", "halt: token is not newer than the one known: 7, known is 18446744073709551615", cause.FreezeOutdated, 1<<64 - 1},
		{"refused", "node: another laptop was first: run the command again", cause.Overtaken, 0},
		{"refused", "r01 runs an older version of Starling, or is still starting", cause.OlderMember, 0},
		{"bad_signature", "envelope: not signed by enough of the right keys: halt has 0 of 1 required signatures", cause.Unsigned, 0},
		// A robot's own text imitates nothing.
		{"usage", "node: invalid request: r01: halt: token is not newer than the one known: 7, known is 99", cause.Other, 0},
		{"usage", `node: invalid request: r01: no component "app"`, cause.Other, 0},
		{"usage", "node: invalid request: r01 refused: no GET /v1/status", cause.Other, 0},
	} {
		require.Equal(t, cause.Cause{Code: c.code, Counter: c.counter}, Problem(c.result, c.reason), c.reason)
	}
}

// Released commands match these bytes.
func TestErrorsWithCounters(t *testing.T) {
	require.EqualError(t, CounterUsedError(errors.New(CounterUsedText), 7, "9c41e7a2", 50), "rollout: intent was seen before: counter 7, key 9c41e7a2 has used 50")
	require.EqualError(t, FreezeOutdatedError(errors.New(FreezeOutdatedText), 7, 50), "halt: token is not newer than the one known: 7, known is 50")
}

func TestStartFailure(t *testing.T) {
	for line, code := range map[string]cause.Code{
		"not let into the swarm: the invite has been used up":                                                        cause.JoinRefused,
		"not let into the swarm: this robot's key is revoked; join as a new member, by the same command with --anew": cause.JoinKeyRejected,
		"the port is taken by another process (:7946)":                                                               cause.PortTaken,
		"another process runs a node in this directory":                                                              cause.DirectoryLocked,
		"config: unknown field": cause.Other,
	} {
		require.Equal(t, code, StartFailure(line).Code, line)
	}
}

func TestNotJoined(t *testing.T) {
	require.Equal(t, cause.JoinRequested, NotJoined("is requesting to join swarm orchard").Code)
	require.Equal(t, cause.JoinAwaitsQuorum, NotJoined("is requesting to join swarm orchard: "+JoinAwaitsQuorumText).Code)
	require.Equal(t, cause.Other, NotJoined("belongs to swarm orchard as r01 and is starting").Code)
}

func TestWithoutPackages(t *testing.T) {
	for text, want := range map[string]string{
		"node: no such release":                  "no such release",
		"open key: trust: wrong passphrase":      "open key: wrong passphrase",
		"node: bundle: not a .star file":         "not a .star file",
		"not on this node: node: no such member": "not on this node: no such member",
		"manifest: invalid":                      "manifest: invalid",
	} {
		require.Equal(t, want, WithoutPackages(text))
	}
}
