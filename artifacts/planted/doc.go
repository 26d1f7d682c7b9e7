// Package planted lists deliberate bugs, which show that the simulator's invariant checks work.
//
// Product code contains none of them. Tests build the simulator with the edits in
// .ci/mutants/planted.txt and the tag "planted". Each edit guards its bug with Is:
//
//	if planted.Is("arm-alone") {
//		return nil // skip the voter's acknowledgement
//	}
//
// The environment variable STARLING_PLANT then names the one bug that is enabled. Without the tag,
// Is always returns false.
//
// Deprecated: Only Starling itself needs this. It keeps working, but other programs should not use it.
package planted

// Env is the environment variable that names the bug.
const Env = "STARLING_PLANT"

// A Bug describes one deliberate bug.
type Bug struct {
	Name string
	Does string
	// Breaks names the invariant that detects the bug.
	Breaks string
}

// Bugs returns all bugs that can be injected. There is at least one for each invariant.
func Bugs() []Bug {
	return []Bug{
		{"quorum-of-one", "a certificate needs one signature", "one-order"},
		{"two-rollouts", "a rollout starts while another is under way", "one-active-rollout"},
		{"wrong-bytes", "chunks are not compared with their digest, nor is the image before it runs", "verified-first"},
		{"arm-alone", "a robot switches without a voter's acknowledgement", "permitted-switch"},
		{"any-batch", "robots of later batches may switch too", "cohort-only"},
		{"forget-orders", "a restart forgets which orders were verified", "never-backwards"},
		{"batch-plus-one", "a batch has one robot more than the plan allows", "enough-in-service"},
		{"skip-gate", "a canary stage passes as soon as its robots have switched", "gate-first"},
		{"skip-the-canaries", "nobody stands in for a canary that is skipped", "gate-first"},
		{"commit-early", "a trial ends with the first good probe", "gate-first"},
		{"ignore-halt", "robots and voters go on under a halt", "stop-stops"},
		{"voters-together", "voters switch in one batch with others", "quorum-kept"},
		{"no-revert", "a failed trial goes on", "good-slot"},
		{"other-cohorts", "robots are ranked by their key alone", "same-cohort"},
		{"no-rejoin", "gossip never tries again whom it has lost", "same-members-at-last"},
		{"keep-quarantined", "a robot keeps a release that was taken back", "refusal-lasts"},
		{"wait-for-all", "a batch waits for robots that are off", "waits-for-nobody"},
		{"no-catch-up", "a robot that has missed a rollout keeps its release", "converges-after-heal"},
		{"dead-voters-stay", "a dead voter keeps its seat", "voters-at-last"},
		{"forget-votes", "a voter that starts again has forgotten its term and vote", "one-leader"},
		{"second-genesis", "a genesis is written until the first decision, each time anew, and the last one counts", "one-generation"},
		{"any-variant", "a robot that no variant matches gets the first one", "only-agreed-bytes"},
		{"wide-meta", "gossip metadata carries a digest", "within-caps"},
		{"leak-streams", "connections between voters count as open after their end", "one-leader-at-last"},
		{"done-too-soon", "a finished rollout is done though robots do not run it yet", "done-means-done"},
		{"ignore-illness", "a committed program may fail its probes for ever", "sick-is-noticed"},
		{"wait-for-all", "a batch waits for robots that are off", "nobody-waits-for-the-absent"},
		{"out-of-step", "robots that switch together wait for nobody", "in-step"},
		{"blame-the-reboot", "a program that ends is blamed at once, though its machine is going down", "blamed-for-its-own"},
		{"draw-the-absent", "robots that are off are drawn as canaries like others", "same-cohort"},
		{"plan-the-absent", "the planner does not put offline robots last", "canaries-are-present"},
		{"far-behind", "whoever missed more than eight orders is handed none", "newest-order-at-last"},
		{"start-without-settings", "a new robot starts its programs before it has the settings", "own-settings"},
		{"restart-all", "new settings restart programs whose values stay the same", "no-needless-restart"},
		{"settings-ignore-lock", "new settings restart a program whose update lock is held", "lock-respected"},
		{"release-alone", "a robot switches a release and its settings one after the other", "rolled-out-pairs"},
		{"explain-ignores-pins", "the explanation of a pinned robot claims that it is updating", "explain-is-true"},
		{"rollback-ignores-pending", "the rollback command succeeds although robots are pending", "exit-code-is-true"},
		{"trust-the-thief", "a robot keeps a release that only a stolen key has signed", "refusal-lasts"},
		{"merge-no-admissions", "the merge of member lists drops the other side's new members", "admission-lasts"},
		{"forget-selections", "a robot drops its own release when the order omits blocked releases", "update-lasts"},
	}
}
