// Package keystore creates, opens, rotates and backs up the sealed key files in a swarm directory,
// and tracks which person holds which key. It prompts for passphrases through functions that the
// caller provides.
package keystore
