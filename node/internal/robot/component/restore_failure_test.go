package component

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/gossip/member"
)

func TestARestoreFailureHidesNoOtherCause(t *testing.T) {
	for _, c := range []struct {
		was   cause.Code
		phase member.Phase
		code  cause.Code
		text  string
	}{
		{cause.ProgramExited, member.Reverted, cause.DataNotRestored, "data not restored: no backup; program exited: x"},
		{cause.CrashLoop, member.Reverted, cause.DataNotRestored, "data not restored: no backup; crash loop, x"},
		{"", member.Committed, cause.DataNotRestored, "data not restored: no backup"},
		{cause.CrashLoop, member.Committed, cause.CrashLoop, "crash loop, x; data not restored: no backup"},
		{cause.ManualRollback, member.Reverted, cause.ManualRollback, "manual rollback: x; data not restored: no backup"},
		{cause.StoppedLocally, member.Committed, cause.StoppedLocally, "stopped by hand: x"},
		{cause.Other, member.Staged, cause.Other, "x"},
	} {
		was := cause.Cause{Code: c.was, Detail: "x"}
		require.Equal(t, was, withRestoreFailure(was, c.phase, ""))
		got := withRestoreFailure(was, c.phase, "no backup")
		require.Equal(t, c.code, got.Code)
		require.Equal(t, c.text, cause.DescribeRobot(got))
	}
}
