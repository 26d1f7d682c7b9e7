package cause

import (
	"fmt"
	"strings"
)

// The causes that a robot reports for a component. All of them may use Detail, Retry and Shortened.
// A new code also needs a number in package member.
const (
	// ProgramExited ended a trial. StartFailed is a start that did not result in a running program.
	ProgramExited Code = "program_exited"
	StartFailed   Code = "start_failed"
	// ProbesFailing is about a committed release. Detail ends with the time of the first failure.
	ProbesFailing Code = "probes_failing"
	// KeepsExiting is a crash loop that does not count as a failure of the release yet. CrashLoop does.
	KeepsExiting Code = "keeps_exiting"
	CrashLoop    Code = "crash_loop"
	// StoppedLocally and StoppedRemotely are stops by a person. Command ends the stop, if it is known.
	StoppedLocally  Code = "stopped_locally"
	StoppedRemotely Code = "stopped_remotely"
	// TrialResumed accompanies the result Deferred while an interrupted trial continues.
	TrialResumed Code = "trial_resumed"
	// ManualRollback is a rollback of one robot that a person has requested.
	ManualRollback Code = "manual_rollback"
	// LeftEarlier means that the robot does not install its target, whose version is Detail. It has rolled that
	// release back before its last update, after a failure or on request.
	LeftEarlier Code = "left_earlier"
	// NoPreviousRelease is a requested rollback that had no target.
	NoPreviousRelease Code = "no_previous_release"

	// DownloadPaused waits for a download condition.
	DownloadPaused Code = "download_paused"
	// PiecesUnavailable means that no online member has Count of the image's Total pieces.
	PiecesUnavailable Code = "pieces_unavailable"
	// AwaitsComponent waits for a newer release of another component. MissingComponent means that the
	// robot does not have that component.
	AwaitsComponent  Code = "awaits_component"
	MissingComponent Code = "missing_component"
	// MissingPackages means that a system package is not installed, or has a version that the release excludes.
	MissingPackages Code = "missing_packages"
	// AwaitsSettings is a release that waits for the settings with which it switches, and AwaitsProgram is the
	// reverse. AwaitsSecrets is a first install that waits for the secrets in Detail.
	AwaitsSettings Code = "awaits_settings"
	AwaitsProgram  Code = "awaits_program"
	AwaitsSecrets  Code = "awaits_secrets"
	// Inconclusive is a failure with new settings of a program that had not been running reliably before.
	Inconclusive Code = "inconclusive"
	// AwaitsQuorum is a voter that cannot reach enough other voters to switch.
	AwaitsQuorum Code = "awaits_quorum"
	// AwaitsVoter and AwaitsOtherRobots wait until others have finished switching.
	AwaitsVoter       Code = "awaits_voter"
	AwaitsOtherRobots Code = "awaits_other_robots"
	// SettingsAwaitStart is an update of the settings that waits for a stopped program.
	SettingsAwaitStart Code = "settings_await_start"

	// OutsideWindow is a staged robot that waits for its update window to open.
	OutsideWindow Code = "outside_window"
	// These causes keep a staged robot from ever finding its window open.
	WindowUnusable            Code = "window_unusable"
	WindowsDisjoint           Code = "windows_disjoint"
	WindowClockUnsynchronized Code = "window_clock_unsynchronized"
	WindowClockWrong          Code = "window_clock_wrong"
	// ClockUnsynchronized and ClockWrong are reported before a release is staged, if a window will apply.
	// They have no effect on a rollout.
	ClockUnsynchronized Code = "clock_unsynchronized"
	ClockWrong          Code = "clock_wrong"

	// NoDiskSpace and NoInodes mean that the disk cannot hold a release. DiskUnwritable is any write error.
	NoDiskSpace    Code = "no_disk_space"
	NoInodes       Code = "no_inodes"
	DiskUnwritable Code = "disk_unwritable"
	// FilesModified and FilesAdded mean that the program writes into the directory of its release.
	FilesModified Code = "files_modified"
	FilesAdded    Code = "files_added"
	// DataNotRestored means that a rollback has not restored the program's data. Detail ends with the
	// cause of the rollback, if the robot still reports one.
	DataNotRestored Code = "data_not_restored"
	// FormerComponents means that the programs of Components still run, but are not configured any more.
	FormerComponents Code = "former_components"
)

// ManualStop reports whether c is StoppedLocally or StoppedRemotely.
func (c Code) ManualStop() bool { return c == StoppedLocally || c == StoppedRemotely }

// UnusableWindow reports whether c blocks a staged robot in a way that waiting does not end.
func (c Code) UnusableWindow() bool {
	return c == WindowUnusable || c == WindowsDisjoint || c == WindowClockUnsynchronized || c == WindowClockWrong
}

// BlockedByWindow reports whether c is OutsideWindow, or an unusable window.
func (c Code) BlockedByWindow() bool { return c == OutsideWindow || c.UnusableWindow() }

// Text returns the cause that only text describes, or the zero Cause if text is empty.
func Text(text string) Cause {
	if text == "" {
		return Cause{}
	}
	return Cause{Code: Other, Detail: text}
}

// robotSentences holds the words that precede the details of a robot's cause.
var robotSentences = map[Code]string{
	ProgramExited:             "program exited: ",
	StartFailed:               "did not start: ",
	KeepsExiting:              "the program keeps exiting: ",
	CrashLoop:                 "crash loop, ",
	StoppedLocally:            "stopped by hand: ",
	StoppedRemotely:           "stopped remotely ",
	TrialResumed:              "the trial resumed after a shutdown",
	ManualRollback:            "manual rollback: ",
	LeftEarlier:               "has earlier rolled back ",
	NoPreviousRelease:         "no previous release to roll back to: ",
	DownloadPaused:            "download paused: ",
	AwaitsComponent:           "waits for ",
	MissingComponent:          "has no ",
	MissingPackages:           "system packages: ",
	AwaitsSettings:            "waiting for ",
	AwaitsProgram:             "switches together with ",
	AwaitsSecrets:             "waiting for its secrets: ",
	Inconclusive:              "may also fail with the old values: ",
	AwaitsQuorum:              "waiting for quorum: ",
	SettingsAwaitStart:        "the update of the settings waits for a stopped program",
	OutsideWindow:             "waiting for the update window, ",
	WindowUnusable:            "update window unusable: ",
	WindowsDisjoint:           "update window unusable: ",
	WindowClockUnsynchronized: "update window unusable: ",
	WindowClockWrong:          "update window unusable: ",
	ClockUnsynchronized:       "no update window can open: ",
	ClockWrong:                "no update window can open: ",
	NoDiskSpace:               "not enough disk space: ",
	NoInodes:                  "out of inodes: ",
	DiskUnwritable:            "cannot write to the disk: ",
	FilesModified:             "the program modified files of its release: ",
	FilesAdded:                "the program added files to its release directory: ",
	DataNotRestored:           "data not restored: ",
	FormerComponents:          "a former component still runs: ",
}

// DescribeRobot returns the sentence for a cause that a robot has reported, or "" for the zero Cause.
func DescribeRobot(c Cause) string {
	if c.Code == PiecesUnavailable {
		return fmt.Sprintf("download paused: %d of %d parts of the image are not available from any online member", c.Count, c.Total)
	}
	return Compose(c, robotSentences[c.Code])
}

// Compose returns the words start, which end with a separator, between the Retry of a robot's cause and
// its Detail and Command.
func Compose(c Cause, start string) string {
	rest := joinParts(c.Detail, c.Command)
	if rest == "" {
		start = strings.TrimRight(start, ":, ")
	}
	return joinParts(c.Retry, start+rest)
}

func joinParts(a, b string) string {
	if a == "" || b == "" {
		return a + b
	}
	return a + ": " + b
}
