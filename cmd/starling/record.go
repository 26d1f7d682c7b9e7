package main

import (
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/sight"
	"github.com/starling-swarm/starling/node/api"
)

// recordedDoc says what a recording has gained.
type recordedDoc struct {
	Schema  string `json:"schema"`
	File    string `json:"file"`
	Seconds int64  `json:"seconds"`
	Events  int    `json:"events"`
}

func (c *cli) recordCommand() *cobra.Command {
	var forecast string
	cmd := &cobra.Command{
		Use:   "record FILE",
		Short: "Write down all that the page would show, to play it later",
		Long: `Write down all that starling ui would show, until Ctrl-C or --timeout. starling ui FILE
plays it, on any machine. A recording that is there already goes on; a power cut costs
its last two seconds. It has no logs and no keys.`,
		Example: `  starling record field.rec
  starling record field.rec --timeout 8h
  starling record field.rec --forecast may.forecast`,
		Args:        cobra.ExactArgs(1),
		Annotations: endless,
		RunE: func(cmd *cobra.Command, args []string) error {
			w, _, err := c.watcher(cmd.Context(), forecast)
			if err != nil {
				return err
			}
			file, err := sight.Create(args[0])
			if err != nil {
				return recordingProblem(err)
			}
			if file.Earlier != nil {
				c.note("%s goes on after %s; Ctrl-C ends it", args[0], file.Earlier.Time.Local().Format(time.DateTime))
			} else {
				c.note("recording to %s; Ctrl-C ends it", args[0])
			}
			done, began := recordedDoc{Schema: "starling.recorded/v1", File: args[0]}, time.Now()
			err = file.Keep(cmd.Context(), w, func(change *sight.Change) error {
				done.Events += len(change.Events)
				for _, e := range change.Events {
					if e.Kind == sight.KindGap {
						c.note("%s  %s", e.Time.Local().Format(time.TimeOnly), e.Text)
					}
				}
				return nil
			})
			if err != nil {
				return recordingProblem(err)
			}
			done.Seconds = int64(time.Since(began) / time.Second)
			return c.answer(done, func() {
				c.say("recorded %s, %d events", age(done.Seconds), done.Events)
				c.next("starling ui %s", human.ShellQuote(args[0]))
			})
		},
	}
	cmd.Flags().StringVar(&forecast, "forecast", "", "keep a `file` of netsim rehearse --forecast with it")
	return cmd
}

// recordingProblem says what to do about a file that cannot be recorded to.
func recordingProblem(err error) error {
	switch {
	case errors.Is(err, sight.ErrRecorded):
		return problem(api.Locked, "end the other starling record, or name another file", "%v", err)
	case errors.Is(err, sight.ErrNoRecording), errors.Is(err, sight.ErrCutOff), errors.Is(err, sight.ErrOtherSwarm):
		return problem(api.Usage, "name another file; this one has lost nothing", "%v", err)
	}
	return err
}
