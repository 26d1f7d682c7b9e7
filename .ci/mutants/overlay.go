package main

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strconv"
)

// writeOverlay stores files, whose paths are relative to root, in the directory work. It adds them to
// the entries of replace, and returns the file for the go command's flag -overlay.
func writeOverlay(root, work string, files map[string][]byte, replace map[string]string) (string, error) {
	for file, source := range files {
		original, err := filepath.Abs(filepath.Join(root, file))
		edited := filepath.Join(work, strconv.Itoa(len(replace))+".go")
		if err := errors.Join(err, os.WriteFile(edited, source, 0o600)); err != nil {
			return "", err
		}
		replace[original] = edited
	}
	overlay := filepath.Join(work, "overlay.json")
	data, err := json.Marshal(map[string]any{"Replace": replace})
	return overlay, errors.Join(err, os.WriteFile(overlay, data, 0o600))
}
