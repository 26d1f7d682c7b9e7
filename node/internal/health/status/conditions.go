package status

import (
	"slices"
	"time"

	"github.com/starling-swarm/starling/artifacts/lists"
	"github.com/starling-swarm/starling/node/internal/robot/assign"
	"github.com/starling-swarm/starling/node/model"
)

// A Severity is the urgency of a condition. The values are those that Prometheus users route by.
type Severity string

// The severities.
const (
	Info     Severity = "info"
	Warning  Severity = "warning"
	Critical Severity = "critical"
)

// A Rule groups conditions for notification: its alerts are sent together, and alerts.disable turns
// them off together.
type Rule struct {
	Name string
	// Local reports that a robot can apply the rule to itself.
	Local bool
	// Many and ManyOver are the formats of a message about many members. They take the count.
	Many, ManyOver string
}

// Rules lists the alert rules. Package config repeats the names.
var Rules = []Rule{
	{"silent", false, "%d robots are offline", "%d robots are no longer unreachable"},
	{"battery", true, "%d robots have a low battery", "%d robots no longer have a low battery"},
	{"disk", true, "%d machines have a full disk", "%d machines have free disk space again"},
	{"threshold", true, "%d robots breach a threshold", "%d robots are back within a threshold"},
	{"held", false, "", ""},
	{"quorum", false, "", ""},
	{"lies", false, "%d members have sent invalid data", "%d members have sent no invalid data for an hour"},
	{"trust", false, "", ""},
	{"program", true, "%d robots have a failing program", "%d robots have recovered from a failing program"},
	{"rollback", true, "%d robots were rolled back automatically", "%d robots have recovered from an automatic rollback"},
	{"withdrawn", true, "%d robots are on a withdrawn release", "%d robots have left a withdrawn release"},
	{"frozen", false, "", ""},
	{"node", true, "", ""},
}

// A Condition is one kind of problem. Status warnings, alerts, Prometheus rules and the table in the
// manual all derive from the list Conditions.
type Condition struct {
	Code string // the code of the warning
	// Rule names the entry of Rules that sends the alert. It is empty if the condition needs nobody's
	// attention or another condition raises the alert; Remedy then gives the reason.
	Rule     string
	Severity Severity
	// For is how long the condition must last before its alert fires, with the default quiet time.
	For time.Duration
	// Cause and Remedy are sentences for the manual and for Prometheus.
	Cause, Remedy string
	// Prometheus names a handwritten rule that covers the condition. If it is empty, a rule is
	// generated.
	Prometheus string

	// A condition is detected in one of three ways:
	//
	//   - warn adds status warnings, which may have the codes of several entries. The first warning
	//     with this entry's code raises one alert. The other entries, and those for the warnings of
	//     other packages, have no function.
	//   - find records a Finding for each affected robot or rollout. Each raises its own alert, and
	//     Status merges them into warnings.
	//   - track is like find, but runs only in Evaluate, because it needs a Monitor or refines the
	//     alert of a warning. Result.Warnings returns the warnings that Status lacks.
	warn        func(*localCheck)
	find, track func(*check)

	// scope applies to the alert of a plain warning.
	scope scope
}

// A scope is the subject of a plain warning.
type scope int

const (
	thisMachine scope = iota
	wholeSwarm
	robotReports // like wholeSwarm, but unknown while health reports are missing
)

const (
	// settle is the delay for conditions that a restart or a switch of releases causes briefly.
	settle = time.Minute
	// linger is the delay for conditions that usually end by themselves.
	linger = 10 * time.Minute
)

// Conditions lists all conditions in the order of their warnings, the most severe first. After
// changing it, run: go test ./node/internal/health/status -run TestGeneratedFiles -update
var Conditions = []Condition{
	{
		Code: "bad_config", Rule: "node", Severity: Warning,
		Cause:  "The configuration file has an error. The node ignores it or uses the last valid file.",
		Remedy: "Correct the file until `starlingd --check` passes, then restart the node.",
	},
	{
		Code: "revoked", Rule: "node", Severity: Critical,
		Cause:  "This machine was revoked.",
		Remedy: "Join again with a new invite.",
		warn:   func(c *localCheck) { c.warnRevoked(c.View, c.machine, c.warn) },
	},
	{
		Code: "turned_away", Rule: "node", Severity: Critical, For: settle,
		Cause:  "Other members reject this machine, probably because it was revoked.",
		Remedy: "Join again with a new invite.",
	},
	{
		Code: "halted", Rule: "frozen", Severity: Info, Prometheus: "StarlingUpdatesFrozen", scope: wholeSwarm,
		Cause:  "Updates are frozen.",
		Remedy: "When it is safe, run `starling freeze --clear`.",
		warn: func(c *localCheck) {
			c.warn(c.View.Halted, "halted", unfreezeHint, assign.FrozenPrefix+"%s (programs keep running, and starling rollback still works)", c.View.HaltReason)
		},
	},
	{
		Code: "robot_frozen", Rule: "frozen", Severity: Warning, For: settle, scope: robotReports,
		Cause:  "A robot enforces a freeze that this node does not have, for example because its signer's key was removed.",
		Remedy: "When it is safe, run `starling freeze --clear`.",
		warn:   warnFrozenRobots,
	},
	{
		Code: "alarm", Rule: "lies", Severity: Critical, Prometheus: "StarlingMemberAlert", scope: wholeSwarm,
		Cause:  "The voters have signed conflicting versions of the swarm state, so updates are suspended.",
		Remedy: "Run `starling recover` on the operator's laptop.",
		warn: func(c *localCheck) {
			c.warn(c.View.Alarm != "", "alarm", recoverHint, "updates are suspended on this node, because the voters have signed conflicting versions of the swarm state: %s", c.View.Alarm)
		},
		track: func(c *check) { c.fromWarning("", "alarm", 0, "updates are no longer suspended") },
	},
	{
		Code: "port_taken", Rule: "node", Severity: Warning,
		Cause:  "Another program uses one of the node's ports.",
		Remedy: "Stop that program, then restart the node.",
		warn:   warnPorts,
	},
	{
		Code: "operator_key", Rule: "node", Severity: Critical, For: settle,
		Cause:  "The swarm does not accept this node's operator key.",
		Remedy: "`starling key ls` shows the reason and the next command.",
		warn: func(c *localCheck) {
			c.warn(c.View.Me() != nil && c.machine.InvalidOperatorKey && !c.justStarted(), "operator_key", "to see the reason and the next step, run: starling key ls",
				"the swarm does not accept this node's operator key, so this node cannot admit robots or publish changes")
		},
	},
	{
		Code:   "no_network",
		Cause:  "No network interface of this machine has a link and an address.",
		Remedy: "Connect the machine. This warning raises no alert by itself: each unreachable robot raises the alert `silent`.",
		warn:   func(c *localCheck) { c.warnNetwork(c.machine, c.status, c.warn) },
	},
	{
		Code:   "no_relay",
		Cause:  "Other members cannot connect to this node, and no member has accepted it as its relay.",
		Remedy: "Switch on or update a member that accepts connections. This warning raises no alert by itself: each unreachable robot raises the alert `silent`.",
	},
	{
		Code:   "alone",
		Cause:  "No other member is reachable.",
		Remedy: "Check the network and the firewall. This warning raises no alert by itself: each unreachable robot raises the alert `silent`.",
	},
	{
		Code:   "relay_offline",
		Cause:  "All relays of a member are offline, so the member cannot be reached.",
		Remedy: "Check the power and the network of the relay. This warning raises no alert by itself: each unreachable robot raises the alert `silent`.",
		warn:   warnLostRelays,
	},
	{
		Code: "no_leader", Rule: "quorum", Severity: Critical,
		Cause:  "A quorum is online but has elected no leader for a minute.",
		Remedy: "Let the voters connect to each other: turn off client isolation and open the control port.",
		warn:   func(c *localCheck) { warnLeaderless(c.machine, c.status, c.warn) },
		track:  func(c *check) { trackLostQuorum(c, 0) },
	},
	{
		Code:   "no_voters",
		Cause:  "The swarm is not bootstrapped yet.",
		Remedy: "Add robots, or run `starling bootstrap` or `starling voters set laptop`. This is a normal step of the setup.",
		warn: func(c *localCheck) {
			c.warn(c.View.Order == nil, "no_voters", noVotersHint(c.Bootstrap), "%s", c.status.Quorum.Text)
		},
	},
	{
		Code: "no_quorum", Rule: "quorum", Severity: Critical, Prometheus: "StarlingQuorumLost",
		Cause:  "Too few voters are reachable for `quorum_for` (2 minutes), so no rollout can start or advance. With intermittent power, only while an update is waiting or a base station that votes is offline.",
		Remedy: "Switch on a voter, or choose voters that are online, as with `starling voters set laptop`.",
		warn: func(c *localCheck) {
			q := &c.status.Quorum
			missing := c.View.Order != nil && !q.OK && !q.TakesTurns && !c.stillDiscovering(q) && !mayLackQuorum(c.View, c.status)
			c.warn(missing, "no_quorum", noQuorumHint(c.status, c.status.Warnings), "%s, so no rollout can start or advance", q.Text)
		},
		track: func(c *check) { trackLostQuorum(c, c.Monitor.QuorumFor) },
	},
	{
		Code: "merge_unsigned", Rule: "trust", Severity: Warning, For: settle, scope: wholeSwarm,
		Cause:  "Owners have changed the trust metadata while they were apart, and neither version has all changes.",
		Remedy: "An owner runs `starling key merge`.",
		warn:   warnUnmerged,
	},
	{
		Code: "merge_pending", Rule: "trust", Severity: Warning, For: linger, scope: wholeSwarm,
		Cause:  "Changes that operators have made while they were apart are waiting for an operator's node, or for a quorum.",
		Remedy: "Run `starling agent` on an operator's laptop.",
	},
	{
		Code: "trust_rejected", Rule: "trust", Severity: Warning, For: linger, scope: wholeSwarm,
		Cause:  "A member keeps other trust metadata than the swarm, usually because it runs an older version.",
		Remedy: "Install the current Starling package on that member.",
	},
	{
		Code: "decisions_discarded", Rule: "trust", Severity: Warning, For: settle, scope: wholeSwarm,
		Cause:  "A rollout, a rollback or another decision was lost, because an operator acted without knowing of it.",
		Remedy: "`starling status` names the robots, and the command that repeats the decision.",
		warn:   warnDiscarded,
	},
	{
		Code: "rollback_unrecorded", Rule: "quorum", Severity: Warning, For: linger, scope: wholeSwarm,
		Cause:  "A rollback was signed without a quorum. Robots follow it, but the voters have not recorded it yet.",
		Remedy: "Switch on a voter. If the warning stays although there is a quorum, run `starling rollback` again.",
		warn:   warnUnrecordedRollback,
	},
	{
		Code: "quorum_at_risk", Rule: "quorum", Severity: Warning, Prometheus: "StarlingQuorumInDanger",
		Cause:  "Voters are offline for `quorum_for` (2 minutes), and one more failure would lose the quorum. Not with intermittent power.",
		Remedy: "Switch on a voter. `starling status` names the offline voters.",
		track:  trackQuorumAtRisk,
	},
	{
		Code:   "voter_relayed",
		Cause:  "A voter is online only through relays, and no other member has replaced it yet.",
		Remedy: "Add a robot or base station that accepts connections. This warning raises no alert, because the voter still votes.",
		warn:   warnRelayedVoters,
	},
	{ // before the problems of rollouts and programs, which it may cause
		Code: "secrets_unsealed", Rule: "trust", Severity: Warning, For: linger, scope: wholeSwarm,
		Cause:  "A robot lacks secrets, because it joined or got other labels after they were sealed.",
		Remedy: "Run `starling config apply` on the operator's laptop.",
		warn:   warnUnsealedSecrets,
	},
	{
		Code: "rollout_held", Rule: "held", Severity: Warning, Prometheus: "StarlingRolloutHeld",
		Cause:  "A rollout has been held by a failed check, or paused by an operator, for at least `held_for`.",
		Remedy: "Run `starling rollout explain`, then resume the rollout or roll it back.",
		warn:   func(c *localCheck) { c.warnRollout(c.View, c.nodes, c.warn) },
		track:  trackHeld,
	},
	{
		Code: "rollout_stands", Rule: "held", Severity: Warning,
		Cause:  "A rollout has made no progress for 10 minutes beyond its soak time, or has waited a week for update windows.",
		Remedy: "`starling rollout explain` shows what the rollout is waiting for.",
		track:  trackStalled,
	},
	{
		Code:   "rollout_waits",
		Cause:  "A robot in the current batch is offline or lacks the component, or a stage is waiting for deferred robots or for an interrupted update. With intermittent power, an offline robot counts only during its update.",
		Remedy: "`starling rollout explain` shows the reasons. If the wait lasts, the rule `rollout_stands` raises an alert.",
	},
	{
		Code:   "watch_waits",
		Cause:  "An updated robot became unreachable during its soak time.",
		Remedy: "Switch the robot on. If the wait lasts, the rule `rollout_stands` raises an alert.",
	},
	{
		Code: "rollout_missing", Rule: "held", Severity: Warning, For: linger,
		Cause:  "Online robots have not updated although the rollout has completed.",
		Remedy: "`starling rollout explain ROBOT` shows the reason.",
		track:  trackPending,
	},
	{
		Code: "both_fail", Rule: "program", Severity: Critical, For: settle,
		Cause:  "A robot rolled back, and the previous release fails there too. The cause is probably on the robot.",
		Remedy: "Read `starling logs ROBOT`, repair the robot, then run `starling node retry ROBOT`.",
		find:   findBothFail,
	},
	{
		Code: "program_down", Rule: "program", Severity: Critical, For: settle,
		Cause:  "A program has exited or cannot be started. A program that was stopped manually does not count.",
		Remedy: "Read `starling logs ROBOT`. Repair the robot, or roll the release back.",
		find:   findFailingProgram,
	},
	{
		Code: "keeps_ending", Rule: "program", Severity: Critical, For: settle,
		Cause:  "A program is crash-looping.",
		Remedy: "Read `starling logs ROBOT`. Repair the robot, or roll the release back.",
		find:   findFailingProgram,
	},
	{
		Code: "ill", Rule: "program", Severity: Critical, For: settle,
		Cause:  "A program is running but keeps failing its health probes.",
		Remedy: "If it hangs, run `starling program restart ROBOT`. Otherwise read `starling logs ROBOT`, and repair the robot or roll the release back.",
		find:   findFailingProgram,
	},
	{
		Code:   "needs_permit",
		Cause:  "A failing program does not permit updates, so its fix cannot arrive.",
		Remedy: "When an interruption is safe, run `starling lock permit ROBOT --reason TEXT`. This warning raises no alert by itself: the failing program raises the alert `program`.",
		warn:   warnPermits,
	},
	{
		Code: "failed_active", Rule: "rollback", Severity: Warning, For: settle,
		Cause:  "The active release failed on a robot, which rolled back by itself.",
		Remedy: "Read `starling logs ROBOT`. Repair the robot and run `starling node retry ROBOT`, or ship a fix.",
		find:   findRobotRollback,
	},
	{
		Code: "robot_rolled_back", Rule: "rollback", Severity: Warning, For: settle,
		Cause:  "A release that is rolling out, or was shipped to selected robots, failed on a robot, which rolled back by itself.",
		Remedy: "Read `starling logs ROBOT`. Repair the robot and run `starling node retry ROBOT`, or ship a fix.",
		find:   findRobotRollback,
	},
	{
		Code: "rollout_rolled_back", Rule: "rollback", Severity: Warning,
		Cause:  "A rollout was rolled back automatically after a failed check. The condition ends with the component's next rollout, or after 24 hours.",
		Remedy: "Read `starling rollout show ID` and the logs of the failed robots, then ship a fix.",
		find:   findRolloutRollback,
	},
	{
		Code: "release_blocked", Rule: "withdrawn", Severity: Warning, For: linger / 2,
		Cause:  "A robot is still on a release that was rolled back and blocked.",
		Remedy: "`starling rollout explain ROBOT` shows why the robot does not roll back. If there is no earlier release, ship a fix.",
		find:   findBlockedRelease,
	},
	{
		Code: "release_abandoned", Rule: "withdrawn", Severity: Warning, For: linger / 2,
		Cause:  "A robot is still on the release of a rollout that was replaced or has expired.",
		Remedy: "Run the `starling rollback` command that `starling status` suggests, or ship a newer release.",
		find:   findAbandonedRelease,
	},
	{
		Code: "release_unknown", Rule: "withdrawn", Severity: Warning, For: linger / 2,
		Cause:  "A robot runs a release that is not in this node's list of signed releases.",
		Remedy: "If another operator has shipped it, switch on that laptop. Otherwise ship a release, and check whether a key was stolen.",
		find:   findUnknownRelease,
	},
	{
		Code: "state_volatile", Rule: "node", Severity: Warning,
		Cause:  "A robot keeps its releases in memory, so a reboot undoes every update.",
		Remedy: "Move the node's directory to a persistent partition.",
	},
	{
		Code: "settings_left_behind", Rule: "node", Severity: Warning, For: settle, scope: wholeSwarm,
		Cause:  "A robot has joined again under a new name, and lacks the settings of its earlier name.",
		Remedy: "Revoke the new name, run `starling node replace` with the earlier name, and join with that invite.",
		warn:   warnRejoined,
	},
	{
		Code: "packages_missing", Rule: "node", Severity: Warning, For: linger, scope: robotReports,
		Cause:  "A robot defers a release, because it lacks a system package or has an older library.",
		Remedy: "Run the `apt` command of the warning on the robot, or build the release on the robot's distribution.",
		warn:   warnMissingPackages,
	},
	{
		Code: "secrets_exposed", Rule: "trust", Severity: Warning, scope: wholeSwarm,
		Cause:  "A robot that was revoked or replaced has received secrets that are still in use.",
		Remedy: "Change each secret at the service that accepts it. Then run `starling secret set NAME` and `starling config apply`.",
		warn:   warnExposedSecrets,
	},
	{
		Code: "settings_outdated", Rule: "node", Severity: Info, For: linger, scope: wholeSwarm,
		Cause:  "A robot's name or labels have changed, and it still has the settings for the earlier ones.",
		Remedy: "Run `starling config apply` on the operator's laptop.",
		warn:   warnOutdatedSettings,
	},
	{
		Code: "settings_unchecked", Rule: "node", Severity: Warning, For: linger,
		Cause:  "The operator's node cannot read the active settings, so it cannot tell which secrets need attention.",
		Remedy: "Switch on a robot or the laptop that applied the settings.",
		warn:   warnUnreadSettings,
	},
	{
		Code: "former_component", Rule: "node", Severity: Warning, For: settle,
		Cause:  "A program is still running although its component was removed from `robot.yaml`, or its driver or directory was changed.",
		Remedy: "Restore the component, or run `starling program stop NAME`.",
		warn:   warnFormerComponents,
	},
	{
		Code: "robot_former_component", Rule: "node", Severity: Warning, For: settle,
		Cause:  "A robot still runs the program of a component that was removed or reconfigured.",
		Remedy: "On that robot, restore the component, or run `starling program stop NAME`.",
		find:   findFormerComponents,
	},
	{
		Code: "node_crashed", Rule: "node", Severity: Warning,
		Cause:  "A member's node has crashed in the last 24 hours. The alert has the count. The programs have kept running.",
		Remedy: "Run `starling preserve NAME`, and attach `robot/daemon/crash.txt` to a bug report.",
		warn:   warnOwnCrashes,
	},
	{
		Code: "robot_node_crashed", Severity: Warning, scope: robotReports,
		Cause:  "Robots report that their nodes have crashed in the last 24 hours.",
		Remedy: "Each of them raises `node_crashed`.",
		warn:   warnRobotCrashes,
	},
	{
		Code: "window_unusable", Rule: "node", Severity: Warning, For: linger,
		Cause:  "A robot does not activate a release, because it cannot trust its clock, or because its update window and the plan's never overlap.",
		Remedy: "`starling rollout explain ROBOT` shows the cause. Correct the robot's clock, or one of the windows.",
		find:   findUnusableWindow,
	},
	{
		Code: "no_inodes", Rule: "disk", Severity: Warning,
		Cause:  "A robot's disk has too few free inodes for a release, or almost none at all.",
		Remedy: "Find the file system with `df -i`. Delete small files there, or ship a release with fewer files.",
		find:   findNoInodes,
	},
	{
		Code: "silent", Rule: "silent", Severity: Warning, Prometheus: "StarlingRobotSilent",
		Cause:  "A robot or base station is unreachable for `silent_for` (10 minutes), and did not announce a shutdown. With intermittent power, only a base station.",
		Remedy: "Check the machine's power and network. If it is permanently lost, run `starling node revoke NAME`.",
		track:  trackSilent,
	},
	{
		Code: "too_old", Rule: "node", Severity: Critical,
		Cause:  "This build does not support the swarm's feature level.",
		Remedy: "Update Starling on this machine.",
		warn: func(c *localCheck) {
			c.warn(levelOf(c.View) > c.Level, "too_old", "update Starling on this machine", "the swarm uses feature level %d, but this version of Starling supports only levels up to %d", levelOf(c.View), c.Level)
		},
	},
	{
		Code:   "level_waits",
		Cause:  "Some members do not support the next feature level yet.",
		Remedy: "Update Starling on those members when you need the new features. The swarm works meanwhile.",
		warn: func(c *localCheck) {
			if l := c.status.FeatureLevel; l != nil {
				outdated := slices.ContainsFunc(l.WaitsFor, func(m model.LevelWait) bool { return m.Reads > 0 || !c.status.IntermittentPower })
				c.warn(outdated, "level_waits", "update Starling on these members, and switch on those that are offline; if a member is permanently lost, run: starling node revoke NAME", "%s", l.Text)
			}
		},
	},
	{
		Code: "signed_twice", Rule: "lies", Severity: Critical, Prometheus: "StarlingMemberAlert",
		Cause:  "A voter signed two conflicting versions of the swarm state.",
		Remedy: "Inspect the machine, and run `starling node revoke NAME`.",
		warn:   warnEquivocations,
		track:  trackEquivocations,
	},
	{
		Code: "clone", Rule: "lies", Severity: Warning, Prometheus: "StarlingMemberAlert",
		Cause:  "Two machines have the same identity, usually because a disk was cloned.",
		Remedy: "On one of the two machines, run `sudo starling join INVITE --service --rejoin`.",
		warn:   warnClones,
		track:  func(c *check) { c.fromWarning("", "clone", 0, "no two machines share an identity any more") },
	},
	{
		Code: "omitted", Rule: "lies", Severity: Warning, Prometheus: "StarlingMemberAlert",
		Cause:  "A merge of two member lists has omitted a running machine, because it may have been revoked.",
		Remedy: "Unless it was revoked, run `sudo starling join INVITE --service --rejoin` on that machine.",
		track:  func(c *check) { c.fromWarning("", "omitted", 0, "no omitted machine is running any more") },
	},
	{
		Code: "trust_expired", Rule: "trust", Severity: Warning, Prometheus: "StarlingTrustAges",
		Cause:  "The trust metadata has expired.",
		Remedy: "Run `starling key renew` on the operator's laptop.",
		warn:   func(c *localCheck) { c.warnDates(c.View, c.warn) },
		track: func(c *check) {
			if c.fromWarning("", "expired", 0, trustRenewed) {
				c.markUnknown("", "expires")
			}
		},
	},
	{
		Code: "trust_expires", Rule: "trust", Severity: Warning, Prometheus: "StarlingTrustAges",
		Cause:  "The trust metadata expires within 14 days, or the part that the owner key signs expires within 60 days.",
		Remedy: "Run `starling key renew` on the operator's laptop.",
		track:  func(c *check) { c.fromWarning("", "expires", 0, trustRenewed) },
	},
	{
		Code: "clock", Rule: "node", Severity: Warning, For: linger,
		Cause:  "The clock of the operator's laptop is wrong.",
		Remedy: "Run `sudo timedatectl set-ntp true`.",
	},
	{
		Code: "renew", Rule: "trust", Severity: Warning, scope: wholeSwarm,
		Cause:  "Within about six months, the swarm can add no more members or replace no more voters. A re-bootstrap resets both limits.",
		Remedy: "Run `starling bootstrap --renew` on the operator's laptop.",
		warn:   warnRenewal,
	},
	{
		Code: "root_versions", Rule: "trust", Severity: Warning, scope: wholeSwarm,
		Cause:  "Keys have changed so often that the trust metadata is near its limit of root versions or of changes of owners.",
		Remedy: "Below feature level 7, update Starling and run `starling swarm upgrade`. Otherwise change keys less often.",
		warn:   warnRootVersions,
	},
	{
		Code: "audit_log", Rule: "node", Severity: Warning,
		Cause:  "Within about six months, this machine's audit log is full and deletes records that are younger than `audit.keep` (ten years).",
		Remedy: "Raise `audit.size` or free disk space. To accept the deletion, lower `audit.keep`.",
		warn:   warnAuditLog,
	},
	{
		Code: "installs_nothing", Rule: "node", Severity: Warning,
		Cause:  "This machine joined as a robot, but its configuration has `base: true`.",
		Remedy: "Run `starling adopt UNIT`, or set `base: false` and restart the node.",
		warn:   func(c *localCheck) { c.warnIdle(c.View, c.warn) },
	},
	{
		Code: "runs_nothing", Rule: "node", Severity: Warning, For: linger, scope: robotReports,
		Cause:  "An online robot sends no health reports.",
		Remedy: "Run `sudo starling status` on that robot.",
	},
	{
		Code: "disk_refuses", Rule: "disk", Severity: Critical,
		Cause:  "A disk is full or read-only, so no release can be installed.",
		Remedy: "Free disk space or remount the disk. Replace a disk that keeps turning read-only.",
		warn:   func(c *localCheck) { c.warnDisk(c.machine, c.warn) },
		track:  trackDiskError,
	},
	{
		Code: "disk_full", Rule: "disk", Severity: Warning,
		Cause:  "This machine's disk was full, and the node has used its emergency reserve.",
		Remedy: "Free disk space; `starling store gc` may help.",
		track:  trackDiskError,
	},
	{
		Code: "disk_reserve", Rule: "disk", Severity: Warning,
		Cause:  "This machine has less free disk space than its `reserve`, so it downloads no release.",
		Remedy: "Free disk space, or lower `reserve`.",
		track:  trackDiskError,
	},
	{
		Code: "disk", Rule: "node", Severity: Warning, For: settle,
		Cause:  "The free disk space of this machine cannot be determined.",
		Remedy: "Check the disk of the node's directory.",
	},
	{
		Code: "robot_full", Rule: "disk", Severity: Warning,
		Cause:  "A robot lacks the disk space for a release.",
		Remedy: "Free disk space on the robot, or lower its `reserve`.",
		warn:   func(c *localCheck) { c.warnNoSpace(c.View, c.warn) },
		track:  trackDiskError,
	},
	{
		Code: "base_incomplete", Rule: "node", Severity: Warning, For: linger,
		Cause:  "A base station or voting laptop cannot download a current release, because its disk is full or no online member has the image.",
		Remedy: "Free disk space, switch on the laptop that shipped the release, or run `starling release import FILE.star` on the base station.",
		warn:   warnMirror,
	},
	{
		Code: "disk_usage", Rule: "disk", Severity: Warning, Prometheus: "StarlingDiskFull",
		Cause:  "`disk_percent` is above `disk_above` (95%). The condition ends 5 points below the limit.",
		Remedy: "Free disk space; `starling store gc` may help.",
		track:  trackDiskUsage,
	},
	{
		Code: "battery_low", Rule: "battery", Severity: Warning, Prometheus: "StarlingBatteryLow",
		Cause:  "`battery_percent` is below `battery_below` (15%). The condition ends 5 points above the limit.",
		Remedy: "Charge the robot.",
		track:  trackBattery,
	},
	{
		Code: "image_added", Rule: "node", Severity: Info, For: linger, scope: robotReports,
		Cause:  "A program writes files into its release's directory, and the next release discards them.",
		Remedy: "Change the program to write to `$STARLING_DATA`.",
		warn:   func(c *localCheck) { c.warnImages(c.View, c.machine, c.warn) },
	},
	{
		Code: "image_changed", Rule: "node", Severity: Warning, For: linger, scope: robotReports,
		Cause:  "A program has modified the files of its release, so other robots cannot download those files from this robot.",
		Remedy: "Change the program to write to `$STARLING_DATA`.",
	},
	{
		Code: "data_not_restored", Rule: "node", Severity: Warning, scope: robotReports,
		Cause:  "A robot has rolled back without restoring its program's data, because the backup was missing or damaged. The condition ends when a later update is committed.",
		Remedy: "Read the robot's log, and repair the data in `$STARLING_DATA`.",
		warn:   func(c *localCheck) { c.warnNotRestored(c.View, c.warn) },
	},
	{
		Code: "store_damaged", Rule: "node", Severity: Warning, For: linger,
		Cause:  "An image in this machine's store is damaged or incomplete.",
		Remedy: "Run `starling store verify`, and import the release again.",
	},
	{
		Code: "peer_fault", Rule: "lies", Severity: Warning, Prometheus: "StarlingMemberAlert",
		Cause:  "A member has violated the protocol within the last hour.",
		Remedy: "Read that machine's log, or run `starling node revoke NAME`.",
		warn:   func(c *localCheck) { c.warnEvents(c.warn) },
		track:  func(c *check) { trackPeerFaults(c, "peer-fault") },
	},
	{
		Code: "chunks_rejected", Rule: "lies", Severity: Warning, Prometheus: "StarlingMemberAlert",
		Cause:  "A member has uploaded corrupt data within the last hour.",
		Remedy: "Check that machine's disk and memory, or run `starling node revoke NAME`.",
		track:  func(c *check) { trackPeerFaults(c, "chunk-rejected") },
	},
	{
		Code: "record_damaged", Rule: "node", Severity: Warning,
		Cause:  "This machine's update record was found damaged within the last hour.",
		Remedy: "Check the disk.",
	},
	{
		Code: "voting_ended", Rule: "node", Severity: Warning, For: 2 * settle,
		Cause:  "This machine's Raft replica has stopped after an error.",
		Remedy: "Read the node's log.",
	},
	{
		Code: "image_damaged", Rule: "node", Severity: Critical,
		Cause:  "An installed image was found damaged within the last hour, and could not be repaired.",
		Remedy: "Run `starling release import FILE.star`, and check the disk.",
	},
	{
		Code: "image_mended", Rule: "node", Severity: Warning,
		Cause:  "A damaged image was repaired within the last hour.",
		Remedy: "Check the disk, which may be failing.",
	},
	{
		Code: "not_let_in", Rule: "node", Severity: Warning, For: linger,
		Cause:  "A robot tried to join with an invalid invite within the last hour.",
		Remedy: "Run `starling invite`, and join the robot with the new invite.",
	},
	{
		Code: "name_taken", Rule: "node", Severity: Info,
		Cause:  "Within the last hour, a robot requested the name of another member.",
		Remedy: "Set `name` in its `robot.yaml`, and restart its node.",
	},
	{
		Code: "not_published", Rule: "node", Severity: Warning, For: linger,
		Cause:  "A release or a change of keys did not reach the voters within the last hour.",
		Remedy: "Repeat the command.",
	},
	{
		Code: "threshold", Rule: "threshold", Severity: Warning, Prometheus: "StarlingThresholdBreached",
		Cause:  "A metric breaches one of a robot's thresholds.",
		Remedy: "`starling metrics ROBOT` shows its history.",
		warn:   func(c *localCheck) { warnMetrics(c.machine, c.warn) },
		track:  trackThresholds,
	},
	{
		Code: "metrics_missing", Rule: "node", Severity: Warning, For: linger / 2,
		Cause:  "A metric source returns no values, or a threshold's metric has no valid value.",
		Remedy: "`starling metrics ROBOT` shows the cause. Check the source, and `measure` in `robot.yaml` or in the release.",
		track:  trackMissingMetrics,
	},
	{
		Code: "alerts_unsent", Rule: "node", Severity: Warning, For: time.Hour, Prometheus: "StarlingAlertsDoNotGetOut",
		Cause:  "The alert command or the webhook fails.",
		Remedy: "Fix the command or the webhook, then run `starling alerts test`.",
	},
	{
		Code: "alerts_unsaved", Rule: "node", Severity: Warning, For: linger,
		Cause:  "The alert state cannot be saved, so a restart may repeat messages.",
		Remedy: "Check the disk of the node's directory.",
	},
	{
		Code: "prometheus_port", Rule: "node", Severity: Warning, For: linger,
		Cause:  "The Prometheus endpoint cannot listen on its address.",
		Remedy: "Stop the program that uses the port, or change `prometheus.listen`.",
	},
	{
		Code:   "not_joined",
		Cause:  "This machine has not joined a swarm yet.",
		Remedy: "Follow the hint of `starling status`. Alerts start after the node has joined.",
	},
	{
		Code:   "not_ready",
		Cause:  "This node is waiting for the swarm's metadata.",
		Remedy: "Switch on another member. Alerts start when the node is ready.",
	},
	{
		Code:   "rotation_unfinished",
		Cause:  "A key rotation was interrupted.",
		Remedy: "Run `starling key rotate` again. Only the command detects this, because nodes do not read key files.",
	},
	{
		Code:   "freeze_file_expires",
		Cause:  "The last freeze file that was created on this laptop expires within 90 days, or has expired.",
		Remedy: "Run `starling freeze --prepare FILE`. Only the command detects this, because nodes do not know of freeze files.",
	},
}

// ConditionOf returns the entry of Conditions with the given code, or nil.
func ConditionOf(code string) *Condition {
	return lists.FirstPointer(Conditions, func(c Condition) bool { return c.Code == code })
}
