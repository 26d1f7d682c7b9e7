name: settings-blamed
about: Good settings roll out while a release crashes by itself, and are still active when the fixed release arrives.
seed: 242
duration: 30m
fleet: [{name: cart, count: 5}]
releases:
  - {version: "1.0", size: 64KiB}
  - {version: "1.1", size: 256KiB, behaviour: crash-after 30s}
  - {version: "1.2", size: 64KiB}
  - {version: "1", component: fleet-config, settings: [{name: ID, value: "{n}"}]}
story:
  - {at: 90s, ship: {version: "1.1", waves: [50%, 100%]}}
  - {at: 125s, ship: {version: fleet-config/1, waves: [100%]}}
  - {at: 6m, ship: {version: "1.2", waves: [100%]}}
faults:
  - {at: 141s, pick: leader, new_address: {}}
  - {at: 182s, for: 55s, pick: leader, hold_lock: {}}
  - {at: 203s, for: 105s, pick: random 1 of voters, clog: {}}
expect: {active: ["1.2", fleet-config/1]}
