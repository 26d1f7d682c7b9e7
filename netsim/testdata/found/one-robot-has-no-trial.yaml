name: one-robot-has-no-trial
about: >
  The settings change after 1.1. An operator then rolls one robot back to 1.0, which it has never run with these settings.
  The command succeeded without a trial (exit-code-is-true).
duration: 10m
until_stable: true
world: {voters: {count: 1}}
fleet: [{name: cart, count: 2}]
releases:
  - {version: "1.0", size: 8KiB}
  - {version: "1.1", size: 8KiB}
  - {component: fleet-config, version: "1", settings: [{name: SPEED, value: "2"}]}
story:
  - {after: joined, ship: {version: "1.1", soak: 2s}}
  - {after: done 1.1, ship: {version: fleet-config/1, soak: 2s}}
  - {after: done fleet-config/1 + 5s, rollback: {only: cart-2}}
