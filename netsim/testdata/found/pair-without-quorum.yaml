name: pair-without-quorum
about: A rollback step without a quorum omitted the settings that the rollout carried, so the old program started with the new settings (rolled-out-pairs).
duration: 15m
until_stable: true
world: {voters: {count: 1}}
fleet: [{name: cart, count: 3}]
releases:
  - {version: "1.0", size: 8KiB, rejects: NEW}
  - {version: "1.1", size: 8KiB, requires: NEW}
  - {version: "1", component: fleet-config, settings: [{name: NEW, value: "1"}]}
story:
  - {after: joined + 10s, ship: {version: "1.1", with_config: fleet-config/1, first: cart-3, soak: 10m}}
  - {at: 90s, rollback: {reason: wrong}}
faults: [{at: 50s, for: 90s, partition: {groups: [voters]}}]
expect: {active: "1.0"}
