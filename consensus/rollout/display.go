package rollout

import (
	"fmt"
	"regexp"
	"strconv"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/gossip/member"
)

// A rewording replaces a text whose bytes must not change with the text that users see. The format
// receives the groups of the pattern. A group named "seconds" arrives as a duration such as 2h.
type rewording struct {
	frozen *regexp.Regexp
	format string
}

func reword(pattern, format string) rewording { return rewording{regexp.MustCompile(pattern), format} }

// frozenReasons lists the frozen texts that need rewording. No result may match a pattern, because a
// text can pass through the table more than once.
//
// Commands match "rolled back by the operator: " and "bench result by " in the reworded reason.
var frozenReasons = []rewording{
	// Reasons in the replicated state. All replicas must write the same bytes.
	reword(`^sim report by `, "simulation result by "),
	reword(`^hil report by `, "bench result by "),
	reword(`(^|; )soak( failed:| passed|: )`, "%sfinal soak%s"),
	reword(`(?:no word of the operator for the length of the lease|there is no word of the operator); resume to go on`, "the lease expired without contact from the operator; resume to continue"),
	reword(`passed, and the plan holds here; resume to go on`, "passed, and the plan requires approval after this stage; resume to continue"),
	reword(`the plan expired before every robot had its turn; sign a new one to go on`, "the plan expired before all robots were updated; start a new rollout to continue"),
	reword(`another rollout has taken its place`, "replaced by a newer rollout"),

	// Failed gates and rollbacks.
	reword(`of 1 robots failed \(limit`, "of 1 robot failed (limit"),
	reword(`: silent since it armed`, ": no report since the activation began"),
	reword(`(\brobot \d+): went back\b`, "%s: rolled back"),
	reword(`: does not run the release any more`, ": no longer runs the release"),
	reword(`; the whole swarm goes back when a second robot says it failed, or the operator says so`, "; all robots roll back if a second robot reports a failure, or if an operator requests a rollback"),
	reword(`; not heard of: `, "; rollback not confirmed by "),
	reword(`; nothing to go back to: (robot \d)`, "; no previous release to roll back to on %s"),
	reword(`that needs it; to roll back`, "that depends on this release; to roll back"),

	// Gates that cannot pass yet, and stalled stages.
	reword(`(times out after|for up to) (\d+h)0m0s`, "%s %s"),
	reword(`(times out after|for up to) ((?:\d+h)?\d+m)0s`, "%s %s"),
	reword(`: waiting to hear from `, ": waiting for a report from "),
	reword(`(^|; |: )(robot \d[^:;]*) not healthy for (?P<seconds>\d+) s yet`, "%swaiting for %s to complete the soak time of %s"),
	reword(`(no robot of variant \S+) has run it for (?P<seconds>\d+) s`, "%s has completed the soak time of %s"),
	reword(`all \d+ that committed have left before (?P<seconds>\d+) s`, "every updated robot shut down before the end of the soak time of %s"),
	reword(`nobody has kept it yet, and ([^:;]+) left on trial`, "no robot has committed the release yet, and %s shut down during the trial"),
	reword(`(?P<seconds>\d+) of (?P<seconds>\d+) robot-seconds`, "the robots have soaked for %s in total, and %s is required"),
	reword(`; nothing has moved for (?P<seconds>\d+) s`, "; no progress for %s"),
	reword(`nobody is left who could bring it`, "no remaining robot can complete this stage"),
	reword(` could not switch or fell silent`, " could not update or stopped reporting"),
	reword(`; resume to go on without, or take it back`, "; resume to continue anyway, or roll back"),

	// Comparisons of metrics. Voters of any build send these texts.
	reword(`, before the release (-?[\d.]*\d)`, " (%s before the release)"),
	reword(`(; \d+ robots?) without it: `, "%s without the release: "),
	reword(`; worse by (\d+) %`, "; worse by %s%%"),
	reword(`; worse, from next to nothing`, "; worse, from a baseline close to zero"),
	reword(`; nothing to compare it with`, "; no baseline or control group to compare with"),
	reword(`no metrics came from `, "no metrics received from "),
	reword(`no robot like them runs the release before, so other work or weather would look the same`, "no similar robot runs the previous release, so the cause may also be workload or weather"),
	reword(`no robot like them runs the release before, so only a change beyond the limit counts`, "no similar robot runs the previous release, so only a change beyond the limit holds the rollout"),
	reword(`\(too few robots to prove it\)`, "(too few robots for a significance test)"),
	reword(`\(too few robots to show less than the limit\)`, "(too few robots to detect a change below the limit)"),
	reword(`\(that may well be chance\)`, "(not statistically significant)"),
	reword(`\(by chance less than once in a million\)`, "(probability of a chance result: below 1 in a million)"),
	reword(`\(by chance once in (\d+)\)`, "(probability of a chance result: 1 in %s)"),

	// Reasons in health reports, which the state quotes. Released builds match these texts.
	reword(`its program keeps ending: `, "the program keeps exiting: "),
	reword(`\bprogram ended: `, "program exited: "),
	reword(`waits with fetching: `, "download paused: "),
	reword(`nobody who is there has (\d+) of (?:its|the image's) (\d+) pieces`, "%s of %s parts of the image are not available from any online member"),
	reword(`has changed its own image: `, "the program modified files of its release: "),
	reword(`keeps files in its release's folder: `, "the program added files to its release directory: "),
	reword(`its disk takes nothing: `, "cannot write to the disk: "),
	reword(`store: no space\b`, "not enough disk space"),
	reword(`on trial again: it was off meanwhile`, "the trial resumed after a shutdown"),
	reword(`nothing to go back to: `, "no previous release to roll back to: "),
	reword(`waiting: deciding robot (\S+) is updating`, "waiting for voter %s to finish updating"),
	reword(`open /starling/\S+ to [0-9a-f]{8}: (?:p2p: )?`, "cannot connect: "),
	reword(`(\d+) robots are between two releases already; wait`, "waiting: %s other robots are already updating"),
}

// benchReasons rewords the reasons that a bench run signs into its commands. Commands match them in a
// rollout's reason, so only the sentence from Explain is reworded.
var benchReasons = []rewording{
	reword(`a bench run forces the way back`, "the bench test is checking the rollback"),
	reword(`a bench run begins anew`, "the bench test is restarting"),
	reword(`the bench run is over; resume to go on`, "the bench test has ended; resume to continue"),
}

// rewordAll applies each entry of table to text, in order.
func rewordAll(table []rewording, text string) string {
	for _, w := range table {
		text = w.frozen.ReplaceAllStringFunc(text, func(match string) string {
			var args []any
			for i, group := range w.frozen.FindStringSubmatch(match)[1:] {
				if n, err := strconv.ParseUint(group, 10, 32); err == nil && w.frozen.SubexpNames()[i+1] == "seconds" {
					group = formatSeconds(n)
				}
				args = append(args, group)
			}
			return fmt.Sprintf(w.format, args...)
		})
	}
	return text
}

func formatSeconds(n uint64) string { return human.FormatDuration(time.Duration(n) * time.Second) }

// displayReason replaces the frozen texts in a reason with the texts that users see.
func displayReason(reason string) string { return rewordAll(frozenReasons, reason) }

var robotWord = regexp.MustCompile(`\brobot (\d{1,4})\b`)

// Named prepares a message of this package, or the reason in a health report, for display. It rewords
// the texts that must stay as they are for compatibility. It also replaces indexes such as "robot 3"
// with robot names, unless r is nil.
func Named(sentence string, r *member.Roster) string {
	return robotWord.ReplaceAllStringFunc(displayReason(sentence), func(word string) string {
		i, err := strconv.Atoi(robotWord.FindStringSubmatch(word)[1])
		if err != nil || r == nil || i >= len(r.Members) {
			return word
		}
		return string(r.Members[i].ID)
	})
}
