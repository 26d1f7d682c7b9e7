package member_test

import (
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/gossip/member"
)

// Each cause has a fixed number and text. A report without the number, as older builds send it, has
// the same cause.
func TestCausesInReports(t *testing.T) {
	for i, c := range []struct {
		cause.Cause
		text     string
		codeOnly bool // the text does not determine the code
	}{
		{Cause: cause.Text("pinned to 1.4"), text: "pinned to 1.4"},
		{Cause: cause.Cause{Code: cause.ProgramExited, Detail: "exit status 1", Retry: "retry 2/8 in 4m"}, text: "retry 2/8 in 4m: program ended: exit status 1"},
		{Cause: cause.Cause{Code: cause.StartFailed, Detail: "no such file", Retry: "8 retries failed"}, text: "8 retries failed: did not start: no such file"},
		{Cause: cause.Cause{Code: cause.ProbesFailing, Detail: "probe nav: no fix"}, text: "probe nav: no fix", codeOnly: true},
		{Cause: cause.Cause{Code: cause.KeepsExiting, Detail: "loading... no lidar"}, text: "its program keeps ending: loading... no lidar"},
		{Cause: cause.Cause{Code: cause.CrashLoop, Detail: "5 failed boots"}, text: "crash loop, 5 failed boots"},
		{Cause: cause.Cause{Code: cause.StoppedLocally, Command: "systemctl start nav"}, text: "stopped by hand: systemctl start nav"},
		{Cause: cause.Cause{Code: cause.StoppedRemotely, Detail: "by ana", Command: "starling program start r1"}, text: "stopped remotely by ana: starling program start r1"},
		{Cause: cause.Cause{Code: cause.TrialResumed}, text: "on trial again: it was off meanwhile"},
		{Cause: cause.Cause{Code: cause.NoPreviousRelease, Detail: "drifts"}, text: "nothing to go back to: drifts"},
		{Cause: cause.Cause{Code: cause.DownloadPaused, Detail: "unset condition: charging"}, text: "waits with fetching: unset condition: charging"},
		{Cause: cause.Cause{Code: cause.PiecesUnavailable, Count: 3, Total: 7}, text: "waits with fetching: nobody who is there has 3 of its 7 pieces"},
		{Cause: cause.Cause{Code: cause.AwaitsComponent, Detail: "models 2.1, runs 2.0"}, text: "waits for models 2.1, runs 2.0"},
		{Cause: cause.Cause{Code: cause.MissingComponent, Detail: "models"}, text: "has no models"},
		{Cause: cause.Cause{Code: cause.AwaitsQuorum, Detail: "3 of 4 voters needed"}, text: "waiting for quorum: 3 of 4 voters needed"},
		{Cause: cause.Cause{Code: cause.AwaitsVoter, Detail: "waiting for voter r2"}, text: "waiting for voter r2", codeOnly: true},
		{Cause: cause.Cause{Code: cause.AwaitsOtherRobots, Detail: "waiting: 3 other robots"}, text: "waiting: 3 other robots", codeOnly: true},
		{Cause: cause.Cause{Code: cause.OutsideWindow, Detail: "opens at Mon"}, text: "waiting for the update window, opens at Mon"},
		{Cause: cause.Cause{Code: cause.WindowUnusable, Detail: "cannot read state/clock/window"}, text: "update window unusable: cannot read state/clock/window"},
		{Cause: cause.Cause{Code: cause.WindowsDisjoint, Detail: "the plan's window and the robot's never overlap"}, text: "update window unusable: the plan's window and the robot's never overlap"},
		{Cause: cause.Cause{Code: cause.WindowClockUnsynchronized, Detail: "the clock is not synchronized"}, text: "update window unusable: the clock is not synchronized"},
		{Cause: cause.Cause{Code: cause.WindowClockWrong, Detail: "the clock is 1h behind"}, text: "update window unusable: the clock is 1h behind"},
		{Cause: cause.Cause{Code: cause.ClockUnsynchronized, Detail: "the clock is not synchronized"}, text: "no update window can open: the clock is not synchronized"},
		{Cause: cause.Cause{Code: cause.ClockWrong, Detail: "the clock is 1h behind"}, text: "no update window can open: the clock is 1h behind"},
		{Cause: cause.Cause{Code: cause.NoDiskSpace, Detail: "free 3 MiB more"}, text: "store: no space: free 3 MiB more"},
		{Cause: cause.Cause{Code: cause.NoInodes, Detail: "almost none are free"}, text: "out of inodes: almost none are free"},
		{Cause: cause.Cause{Code: cause.DiskUnwritable, Detail: "read-only"}, text: "its disk takes nothing: read-only"},
		{Cause: cause.Cause{Code: cause.FilesModified, Detail: "run"}, text: "has changed its own image: run"},
		{Cause: cause.Cause{Code: cause.FilesAdded, Detail: "log"}, text: "keeps files in its release's folder: log"},
		{Cause: cause.Cause{Code: cause.FormerComponents, Detail: "arm, nav", Components: []string{"arm", "nav"}}, text: "a former component still runs: arm, nav"},
		{Cause: cause.Cause{Code: cause.AwaitsSettings, Detail: "its settings"}, text: "waiting for its settings"},
		{Cause: cause.Cause{Code: cause.AwaitsProgram, Detail: "app 1.1"}, text: "switches together with app 1.1"},
		{Cause: cause.Cause{Code: cause.AwaitsSecrets, Detail: "TOKEN"}, text: "waiting for its secrets: TOKEN"},
		{Cause: cause.Cause{Code: cause.Inconclusive, Detail: "exit status 1"}, text: "may also fail with the old values: exit status 1"},
	} {
		var h member.Health
		h.SetCause(c.Cause)
		require.Equal(t, member.Health{Reason: c.text, Metrics: []member.Metric{{Name: "extra", Value: int64(i + 1)}}}, h)
		require.Equal(t, c.Cause, h.Cause())
		if h.Metrics = nil; !c.codeOnly {
			require.Equal(t, c.Cause, h.Cause())
		}

		// Free text imitates no code, neither for this build nor for one that reads only the text.
		for _, code := range []cause.Code{cause.Other, cause.ProgramExited, cause.DownloadPaused} {
			h.SetCause(cause.Cause{Code: code, Detail: c.text})
			require.Equal(t, code, h.Cause().Code, c.text)
			h.Metrics = nil
			require.Equal(t, code, h.Cause().Code, c.text)
		}
	}
}

func TestCauseSharesItsMetricWithTheHealthyTime(t *testing.T) {
	var h member.Health
	h.SetCause(cause.Cause{Code: cause.ProbesFailing, Detail: strings.Repeat("ä", 100) + ", since Jan 1 00:00 UTC"})
	h.SetHealthyBefore(math.MaxUint32)
	require.Len(t, h.Metrics, 1)
	require.LessOrEqual(t, len(h.Reason), member.MaxReason)
	require.Equal(t, cause.Cause{Code: cause.ProbesFailing, Detail: strings.Repeat("ä", 27) + "..., since Jan 1 00:00 UTC", Shortened: true}, h.Cause())

	h.SetCause(cause.Cause{})
	require.Zero(t, h.Cause())
	require.EqualValues(t, uint32(math.MaxUint32), h.HealthyBefore())
	h.SetHealthyBefore(0)
	require.Empty(t, h.Metrics)
}

func TestCauseWithoutANumberLeavesTheOtherFieldsIntact(t *testing.T) {
	var h member.Health
	h.SetCause(cause.Cause{Code: cause.RolloutPaused, Detail: "wind"})
	require.Equal(t, cause.Other, h.Cause().Code)
	require.Zero(t, h.HealthyBefore())
	require.False(t, h.Modified())
}

func TestCauseOfANewerBuild(t *testing.T) {
	h := member.Health{Reason: "stopped by hand", Metrics: []member.Metric{{Name: "extra", Value: 255}}}
	require.Equal(t, cause.Text("stopped by hand"), h.Cause())
}

// No text makes a report invalid, or gives it another code for any reader.
func FuzzCauseInAReport(f *testing.F) {
	f.Add("retry in 4m: stopped by hand: systemctl start nav")
	f.Add("nobody who is there has 3 of its 7 pieces")
	f.Fuzz(func(t *testing.T, text string) {
		(&member.Health{Reason: text}).Cause()
		for _, code := range []cause.Code{cause.Other, cause.ProgramExited, cause.ProbesFailing, cause.DownloadPaused} {
			var h member.Health
			h.SetCause(cause.Cause{Code: code, Detail: text})
			require.LessOrEqual(t, len(h.Reason), member.MaxReason)
			require.Equal(t, code, h.Cause().Code)
			h.Metrics = nil
			require.Contains(t, []cause.Code{code, cause.Other, "", cause.AwaitsVoter, cause.AwaitsOtherRobots}, h.Cause().Code)
		}
	})
}

func TestModifiedIsIndependentOfTheOtherFields(t *testing.T) {
	h := &member.Health{Phase: member.Reverted}
	h.SetCause(cause.Cause{Code: cause.ProgramExited, Detail: "exit status 1"})
	h.SetAttempt(7)
	h.SetHealthyBefore(9)
	before := *h
	require.False(t, h.Modified())
	h.MarkModified()
	require.True(t, h.Modified())
	require.Equal(t, before.Cause(), h.Cause())
	require.Equal(t, uint32(9), h.HealthyBefore())
	require.False(t, h.RolledBackBefore(7))
	require.True(t, h.RolledBackBefore(8))
}

// The voters ignore the report of an earlier attempt, so no other report may look like one.
func TestOnlyARollbackCanBelongToAnEarlierAttempt(t *testing.T) {
	h := &member.Health{Phase: member.Reverting}
	require.False(t, h.RolledBackBefore(8), "the report names no attempt")
	h.SetAttempt(7)
	for h.Phase = range member.Phase(member.Phases) {
		require.Equal(t, h.Phase == member.Reverting || h.Phase == member.Reverted, h.RolledBackBefore(8), h.Phase)
	}
}
