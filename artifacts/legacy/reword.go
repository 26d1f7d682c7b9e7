package legacy

import "regexp"

// reportRewordings replaces frozen texts in the reasons of health reports.
var reportRewordings = []struct {
	frozen *regexp.Regexp
	shown  string
}{
	{regexp.MustCompile(`its program keeps ending: `), "the program keeps exiting: "},
	{regexp.MustCompile(`\bprogram ended: `), "program exited: "},
	{regexp.MustCompile(`waits with fetching: `), "download paused: "},
	{regexp.MustCompile(`nobody who is there has (\d+) of (?:its|the image's) (\d+) pieces`), "${1} of ${2} parts of the image are not available from any online member"},
	{regexp.MustCompile(`has changed its own image: `), "the program modified files of its release: "},
	{regexp.MustCompile(`keeps files in its release's folder: `), "the program added files to its release directory: "},
	{regexp.MustCompile(`its disk takes nothing: `), "cannot write to the disk: "},
	{regexp.MustCompile(`store: no space\b`), "not enough disk space"},
	{regexp.MustCompile(`on trial again: it was off meanwhile`), "the trial resumed after a shutdown"},
	{regexp.MustCompile(`nothing to go back to: `), "no previous release to roll back to: "},
	{regexp.MustCompile(`waiting: deciding robot (\S+) is updating`), "waiting for voter ${1} to finish updating"},
	{regexp.MustCompile(`open /starling/\S+ to [0-9a-f]{8}: (?:p2p: )?`), "cannot connect: "},
	{regexp.MustCompile(`(\d+) robots are between two releases already; wait`), "waiting: ${1} other robots are already updating"},
}

// RewordReport returns a text that quotes the reason of a health report in the wording for users.
func RewordReport(text string) string {
	for _, w := range reportRewordings {
		text = w.frozen.ReplaceAllString(text, w.shown)
	}
	return text
}
