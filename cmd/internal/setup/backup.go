package setup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/starling-swarm/starling/cmd/internal/safefile"
)

// A savedFile is the content of a file before a change.
type savedFile struct {
	path string
	data []byte // nil if the file did not exist
	mode fs.FileMode
}

func saveFile(path string, mode fs.FileMode) (savedFile, error) {
	data, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return savedFile{}, fmt.Errorf("back up the existing service: %w", err)
	}
	return savedFile{path, data, mode}, nil
}

// restore reports whether the file had changed.
func (f savedFile) restore() (changed bool, err error) {
	now, err := saveFile(f.path, f.mode)
	switch {
	case err != nil || bytes.Equal(now.data, f.data):
		return false, err
	case f.data == nil:
		return true, os.Remove(f.path)
	}
	return true, safefile.Write(f.path, f.data, f.mode)
}

// A NodeBackup holds the units and programs of a robot's node that was running before a change.
type NodeBackup struct {
	m     Machine
	files []savedFile
}

// BackUpNode saves the files that Command and WriteUnit may replace. The backup is empty if the node is
// not running. It lacks the configuration, which must stay consistent with an adopted unit.
func (m Machine) BackUpNode(ctx context.Context) (*NodeBackup, error) {
	b := &NodeBackup{m: m}
	p, err := m.Properties(ctx, NodeUnit, "ActiveState")
	if err != nil || p["ActiveState"] != "active" {
		return b, err
	}
	for path, mode := range map[string]fs.FileMode{
		filepath.Join(unitDir, NodeUnit): 0o644, filepath.Join(unitDir, freezeUnit): 0o644,
		filepath.Join(programDir, "starlingd"): 0o755, filepath.Join(programDir, "starling"): 0o755,
	} {
		f, err := saveFile(m.Path(path), mode)
		if err != nil {
			return nil, err
		}
		b.files = append(b.files, f)
	}
	return b, nil
}

// Restore undoes the changes to the saved files, and starts the node's units if they have stopped. It
// reports whether a file had changed.
func (b *NodeBackup) Restore(ctx context.Context) (changed bool, err error) {
	for _, f := range b.files {
		differed, failed := f.restore()
		changed, err = changed || differed, errors.Join(err, failed)
	}
	if !changed || err != nil {
		return changed, err
	}
	for _, args := range [][]string{{"daemon-reload"}, {"start", NodeUnit}, {"start", freezeUnit}} {
		if _, err := b.m.Systemctl(ctx, args...); err != nil {
			return true, err
		}
	}
	return true, nil
}

// An AgentBackup holds an AgentService as it was before a change.
type AgentBackup struct {
	Running    bool
	Unattended bool // it needs no key from the key cache

	s    *AgentService
	file savedFile
}

// BackUp saves the service's definition and state.
func (s *AgentService) BackUp(ctx context.Context) (*AgentBackup, error) {
	file, err := saveFile(s.File, 0o644)
	if err != nil {
		return nil, err
	}
	running, err := s.Running(ctx)
	return &AgentBackup{Running: running && file.data != nil, Unattended: s.unattended(string(file.data)), s: s, file: file}, err
}

// Restore stops the service and restores its definition. It removes a service that was not installed.
func (b *AgentBackup) Restore(ctx context.Context) error {
	if b.file.data == nil {
		return b.s.Remove(ctx)
	}
	stopped := b.s.Stop(ctx)
	if _, err := b.file.restore(); err != nil {
		return errors.Join(stopped, err)
	}
	return errors.Join(stopped, b.s.register(ctx, b.Unattended))
}

// Start starts the service after Restore.
func (b *AgentBackup) Start(ctx context.Context) error { return b.s.start(ctx) }
