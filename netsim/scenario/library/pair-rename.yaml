name: pair-rename
about: One rollout renames a variable in the release and in the settings, and a robot that was offline switches both in one restart.
seed: 60
duration: 20m
fleet: [{name: cart, count: 5}]
releases:
  - {version: "1.0", size: 4KiB, rejects: MAX_SPEED_MPS}
  - {version: "1.1", size: 4KiB, requires: MAX_SPEED_MPS}
  - {version: "1.0", size: 4KiB, component: nav}
  - {version: "1", component: fleet-config, settings: [{name: SPEED, value: "1.2"}]}
  - {version: "2", component: fleet-config, settings: [{name: MAX_SPEED_MPS, value: "1.2"}]}
story:
  - {after: joined, ship: {version: fleet-config/1, waves: [100%]}}
  - {after: done fleet-config/1 + 20s, ship: {version: "1.1", with_config: fleet-config/2, waves: [100%], install_deadline: 30s}}
faults: [{when: done fleet-config/1, for: 4m, pick: cart-5, switch_off: {}}]
expect: {active: ["1.1", fleet-config/2]}
