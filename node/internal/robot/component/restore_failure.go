package component

import (
	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/gossip/member"
)

// A dataRestorer is an Installer that restores its program's data in a rollback.
type dataRestorer interface {
	// RestoreFailure returns why the data was not restored, or "".
	RestoreFailure() string
}

// withRestoreFailure adds to the cause c that a rollback has not restored the data, unless failure is
// empty. A report has only one code, so a code on which a decision depends is not replaced.
func withRestoreFailure(c cause.Cause, phase member.Phase, failure string) cause.Cause {
	if failure == "" || phase != member.Reverted && phase != member.Committed {
		return c
	}
	notRestored := cause.Cause{Code: cause.DataNotRestored, Detail: failure}
	isDisplayOnly := c.Code == cause.Other || c.Code == cause.ProgramExited || c.Code == cause.StartFailed || c.Code == cause.FilesAdded
	switch {
	case c.Code == "":
		return notRestored
	case isDisplayOnly, c.Code == cause.CrashLoop && phase == member.Reverted:
		notRestored.Retry, c.Retry = c.Retry, ""
		notRestored.Detail += "; " + cause.DescribeRobot(c)
		return notRestored
	case c.Code == cause.ManualRollback, c.Code == cause.CrashLoop, c.Code == cause.KeepsExiting:
		c.Detail += "; " + cause.DescribeRobot(notRestored)
	}
	return c
}
