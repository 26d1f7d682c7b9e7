package remote

import (
	"context"
	"errors"

	"github.com/starling-swarm/starling/artifacts/cause"
	"github.com/starling-swarm/starling/artifacts/manifest"
	"github.com/starling-swarm/starling/node/control"
	"github.com/starling-swarm/starling/node/internal/machine/statedir"
	"github.com/starling-swarm/starling/node/internal/robot/component"
)

// savedJobFile holds a savedJob. The command for a program that embeds the node ends this process, so the
// next process reports the result.
const savedJobFile = "remote-command.json"

type savedJob struct {
	Command  control.Command `json:"command"`
	Signed   []byte          `json:"signed"`
	Operator string          `json:"operator"`
	Receipt  []byte          `json:"receipt"`
	From     manifest.Ref    `json:"from"`
	Boot     string          `json:"boot"` // the machine's boot ID
}

// executeOnSelf is like execute, for a command that may end this process. The last result is then false.
func (s *Server) executeOnSelf(ctx context.Context, j *job) (result control.Receipt, refusal cause.Code, finished bool) {
	if s.onSelf.Swap(true) {
		return refusedReceipt(j, string(s.Cluster.ID()), component.ErrBusy)
	}
	defer s.onSelf.Store(false)
	path := s.Cluster.Dir.Path(savedJobFile)
	if err := statedir.SaveVital(path, savedJob{j.Command, j.signed, j.operator, j.receipt, j.from, statedir.BootID()}); err != nil {
		return control.Receipt{Outcome: control.Failed, Text: "cannot store the command: " + err.Error()}, "", true
	}
	if result, refusal = s.execute(ctx, j); ctx.Err() != nil {
		return result, refusal, false
	}
	if err := statedir.Remove(path); err != nil {
		s.record(j.Component, "cannot remove a finished command: "+err.Error())
	}
	return result, refusal, true
}

// resume queues the command that has ended the previous process, if there is one. It removes the file first,
// so that a program which keeps crashing cannot report a later start as the command's result.
func (s *Server) resume() {
	path := s.Cluster.Dir.Path(savedJobFile)
	saved, ok, err := statedir.Load[savedJob](path)
	if !ok && err == nil {
		return
	}
	if err == nil && saved.Boot != statedir.BootID() { // the command may have been refused, or not carried out
		err = errors.New("the machine has rebooted during the command")
	}
	program, missing := find(s.Programs, saved.Command.Component)
	if err := errors.Join(err, missing, statedir.Remove(path)); err != nil {
		s.record(saved.Command.Component, "cannot report the result of the last command: "+err.Error())
		return
	}
	j := &job{Command: saved.Command, signed: saved.Signed, operator: saved.Operator, program: program, from: saved.From, resumed: true, receipt: saved.Receipt}
	if s.add(j) {
		s.queue <- j
	}
}
