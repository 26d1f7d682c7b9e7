name: skipped-after-its-update
about: >-
  The operator skips a canary that already has the new settings. It keeps them, so it starts the next
  release with them while their rollout is still in progress.
duration: 15m
until_stable: true
fleet:
  - {name: cart, count: 8}
operators:
  - {name: laptop}
releases:
  - {version: "1.0", size: 8KiB}
  - {version: "1.1", size: 8KiB}
  - {version: "1", component: fleet-config, settings: [{name: ID, value: fleet}]}
story:
  - {after: joined + 20s, ship: {version: fleet-config/1, waves: [50%, 100%], soak: 20s, wave_soak: 2m}}
  - {after: wave fleet-config/1, skip: canaries}
  - {after: wave fleet-config/1 + 30s, ship: {version: "1.1", waves: [100%], soak: 2s}}
expect: {active: ["1.1", fleet-config/1]}
