package installtypes

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/node/install/internal/outcome"
)

func TestExitText(t *testing.T) {
	x := Exit{Reason: "exit status 3", Said: "no camera", Log: "/var/log/nav"}
	require.Equal(t, "exit status 3: no camera (/var/log/nav)", x.Text())
	x.Log = "/var/lib/starling/slots/navigation/log"
	require.Equal(t, "exit status 3: no camera", x.Text(), "the words matter more than the place")
	require.Equal(t, outcome.UnknownStatus, Exit{Reason: outcome.UnknownStatus}.Text())
	x = Exit{Reason: "exit status 127", Said: "run: not found", Why: "run needs /usr/bin/python3.13, which is not here"}
	require.Equal(t, "exit status 127: run needs /usr/bin/python3.13, which is not here: run: not found", x.Words())
	x.Why += " on this robot"
	require.Equal(t, x.Why, x.Text(), "where there is no room for all, the reason counts")
}
