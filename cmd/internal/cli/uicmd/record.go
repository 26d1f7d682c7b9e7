package uicmd

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/starling-swarm/starling/artifacts/human"
	"github.com/starling-swarm/starling/cmd/internal/cli"
	"github.com/starling-swarm/starling/cmd/internal/problem"
	"github.com/starling-swarm/starling/cmd/internal/viewmodel"
)

// RecordResult is the output of "starling record".
type RecordResult struct {
	Schema  string `json:"schema"`
	File    string `json:"file"`
	Seconds int64  `json:"seconds"`
	Events  int    `json:"events"`
}

// NewRecord returns "starling record".
func NewRecord(c *cli.Env) *cobra.Command {
	var forecast string
	cmd := &cobra.Command{
		Use:   "record FILE",
		Short: "Record the swarm's activity for playback in the web page",
		Long: `Record the data that "starling ui" shows, until you press Ctrl-C or --timeout
expires. To play the recording on any machine, run "starling ui FILE".

If FILE is an existing recording, new data is appended. After a power failure,
the last two seconds may be missing. A recording contains no logs and no keys.`,
		Example: `  starling record field.rec
  starling record field.rec --timeout 8h
  starling record field.rec --forecast may.forecast`,
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Endless,
		RunE: func(cmd *cobra.Command, args []string) error {
			w, _, err := newWatcher(cmd.Context(), c, forecast)
			if err != nil {
				return err
			}
			file, err := viewmodel.Create(args[0])
			if err != nil {
				return problem.Recording(err)
			}
			if file.LastFrame != nil {
				c.Note("Appending to %s, which ends at %s. Press Ctrl-C to stop.", args[0], file.LastFrame.Time.Local().Format(time.DateTime))
			} else {
				c.Note("Recording to %s. Press Ctrl-C to stop.", args[0])
			}
			done, began := RecordResult{Schema: "starling.recorded/v1", File: args[0]}, time.Now()
			err = file.Record(cmd.Context(), w, func(change *viewmodel.Change) error {
				done.Events += len(change.Events)
				for _, e := range change.Events {
					if e.Kind == viewmodel.KindGap {
						c.Note("%s  %s", e.Time.Local().Format(time.TimeOnly), e.Text)
					}
				}
				return nil
			})
			if err != nil {
				return problem.Recording(err)
			}
			done.Seconds = int64(time.Since(began) / time.Second)
			return c.Result(done, func() {
				c.Print("Recorded %s in %s", human.Count(done.Events, "event"), human.FormatAge(done.Seconds))
				c.Hint("to play the recording, run: starling ui %s", human.ShellQuote(args[0]))
			})
		},
	}
	cmd.Flags().StringVar(&forecast, "forecast", "", "include this forecast `file`, written by \"netsim rehearse --forecast\"")
	return cmd
}
