name: reboot-during-settings
about: A reboot ended the program half a second before its node, and the robot reported its new settings as failed (blamed-for-its-own).
duration: 10m
world: {voters: {count: 1}}
fleet: [{name: cart, count: 2}]
releases:
  - {version: "1.0", size: 8KiB}
  - {version: "1", component: fleet-config, settings: [{name: ID, value: fleet}]}
story: [{after: joined + 30s, ship: {version: fleet-config/1, waves: [100%], soak: 2s, min_healthy: 20s}}]
faults: [{when: trial fleet-config/1 + 9.8s, pick: canaries, restart: {program_first: 500ms}}]
expect: {active: fleet-config/1}
