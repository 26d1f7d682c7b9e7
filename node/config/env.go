package config

import (
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/starling-swarm/starling/artifacts/human"
)

// EnvPrefix starts the environment variables that override the file: the path of
// the key in capitals, joined by underscores (STARLING_LISTEN_GOSSIP).
const EnvPrefix = "STARLING_"

// override applies the environment to scalar keys.
func (c *Config) override(env []string) error {
	vars := map[string]string{}
	for _, kv := range env {
		if k, v, ok := strings.Cut(kv, "="); ok && strings.HasPrefix(k, EnvPrefix) {
			vars[strings.TrimPrefix(k, EnvPrefix)] = v
		}
	}
	return overrideStruct(reflect.ValueOf(c).Elem(), "", vars)
}

func overrideStruct(v reflect.Value, prefix string, vars map[string]string) error {
	for i := range v.NumField() {
		key := prefix + strings.ToUpper(v.Type().Field(i).Tag.Get("yaml"))
		f := v.Field(i)
		if _, mark := f.Addr().Interface().(*Mark); f.Kind() == reflect.Struct && !mark {
			if err := overrideStruct(f, key+"_", vars); err != nil {
				return err
			}
			continue
		}
		val, ok := vars[key]
		if !ok {
			continue
		}
		switch p := f.Addr().Interface().(type) {
		case *string:
			*p = val
		case *bool:
			is, ok := human.Bool(val)
			if b, err := strconv.ParseBool(val); err == nil { // 1 and 0 too
				is, ok = b, true
			}
			if !ok {
				return fmt.Errorf("%w: %s%s=%q: want true or false", ErrConfig, EnvPrefix, key, val)
			}
			*p = is
		case *Mark:
			if err := p.UnmarshalText([]byte(val)); err != nil {
				return fmt.Errorf("%w: %s%s: %w", ErrConfig, EnvPrefix, key, err)
			}
		case *AlertLevel:
			if err := p.UnmarshalText([]byte(val)); err != nil {
				return fmt.Errorf("%w: %s%s: %w", ErrConfig, EnvPrefix, key, err)
			}
		case *time.Duration:
			var err error
			if *p, err = human.Duration(val); err != nil {
				return fmt.Errorf("%w: %s%s: %w", ErrConfig, EnvPrefix, key, err)
			}
		case *Bytes:
			if err := p.UnmarshalText([]byte(val)); err != nil {
				return fmt.Errorf("%w: %s%s: %w", ErrConfig, EnvPrefix, key, err)
			}
		}
	}
	return nil
}
