name: pair-rollback-later
about: A rename is rolled back after later settings, and new settings with the old name complete the rollback.
seed: 1
duration: 30m
fleet: [{name: cart, count: 4}]
releases:
  - {version: "1.0", size: 4KiB, rejects: URL}
  - {version: "1.1", size: 4KiB, requires: URL}
  - {version: "1", component: fleet-config, settings: [{name: BROKER, value: a}]}
  - {version: "2", component: fleet-config, settings: [{name: URL, value: a}]}
  - {version: "3", component: fleet-config, settings: [{name: URL, value: b}]}
  - {version: "4", component: fleet-config, settings: [{name: BROKER, value: b}]}
story:
  - {after: joined, ship: {version: fleet-config/1, waves: [100%], soak: 2s}}
  - {after: done fleet-config/1, ship: {version: "1.1", with_config: fleet-config/2, waves: [100%], soak: 2s}}
  - {after: done 1.1, ship: {version: fleet-config/3, waves: [100%], soak: 2s}}
  - {after: done fleet-config/3, rollback: {to: "1.0", reason: too fast}}
  - {after: done fleet-config/3 + 2m, ship: {version: fleet-config/4, waves: [100%], soak: 2s}}
expect: {active: ["1.0", fleet-config/4]}
