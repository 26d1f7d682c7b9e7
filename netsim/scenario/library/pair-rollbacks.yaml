name: pair-rollbacks
about: A joint rollout fails at its canary, and a joint rollout, a release and settings are each rolled back after completion, once while a robot is offline.
seed: 62
duration: 30m
fleet: [{name: cart, count: 5}]
releases:
  - {version: "1.0", size: 4KiB, rejects: MAX_SPEED_MPS}
  - {version: "1.1", size: 4KiB, requires: MAX_SPEED_MPS, behaviour: crash-after 3s}
  - {version: "1.2", size: 4KiB, requires: MAX_SPEED_MPS}
  - {version: "1.3", size: 4KiB, requires: SPEED}
  - {version: "1", component: fleet-config, settings: [{name: SPEED, value: "1.2"}]}
  - {version: "2", component: fleet-config, settings: [{name: MAX_SPEED_MPS, value: "1.2"}]}
  - {version: "3", component: fleet-config, settings: [{name: MAX_SPEED_MPS, value: "1.3"}]}
  - {version: "4", component: fleet-config, settings: [{name: SPEED, value: "1.4"}]}
story:
  - {after: joined, ship: {version: fleet-config/1, waves: [100%], soak: 2s}}
  - {after: done fleet-config/1, ship: {version: "1.1", with_config: fleet-config/2, waves: [100%]}}
  - {after: rolled-back 1.1, ship: {version: "1.2", with_config: fleet-config/3, waves: [100%], soak: 2s}}
  - {after: done 1.2 + 30s, rollback: {reason: too fast}}
  - {after: rolled-back 1.2, ship: {version: "1.3", waves: [100%], soak: 2s, install_deadline: 20s}}
  - {after: done 1.3, rollback: {reason: too slow}}
  - {after: rolled-back 1.3, ship: {version: fleet-config/4, waves: [100%], soak: 2s, install_deadline: 20s}}
  - {after: done fleet-config/4, rollback: {reason: too fast}}
faults: [{when: done 1.2 + 15s, for: 2m, pick: cart-5, switch_off: {}}]
expect: {active: ["1.0", fleet-config/1], reverted: ["1.1", "1.2", "1.3", fleet-config/3, fleet-config/4]}
