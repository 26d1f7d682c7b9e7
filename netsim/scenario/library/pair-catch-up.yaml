name: pair-catch-up
about: Separate rollouts add a variable, ship the release that requires it and remove the old variable, and robots that were offline take the active pair in one step.
seed: 61
duration: 25m
fleet: [{name: cart, count: 4}, {name: parked, count: 2}]
world: {voters: {prefer: cart}}
releases:
  - {version: "1.0", size: 4KiB}
  - {version: "1.1", size: 4KiB, requires: SPEED}
  - {version: "1.2", size: 4KiB, requires: MAX_SPEED_MPS}
  - {version: "1", component: fleet-config, settings: [{name: SPEED, value: "1.2"}]}
  - {version: "2", component: fleet-config, settings: [{name: SPEED, value: "1.2"}, {name: MAX_SPEED_MPS, value: "1.2"}]}
  - {version: "3", component: fleet-config, settings: [{name: MAX_SPEED_MPS, value: "1.2"}]}
story:
  - {after: joined, ship: {version: fleet-config/1, waves: [100%], soak: 2s}}
  - {after: done fleet-config/1, ship: {version: "1.1", waves: [100%], soak: 2s}}
  - {after: done 1.1 + 20s, ship: {version: fleet-config/2, waves: [100%], soak: 2s, install_deadline: 20s}}
  - {after: done fleet-config/2, ship: {version: "1.2", waves: [100%], soak: 2s, install_deadline: 20s}}
  - {after: done 1.2, ship: {version: fleet-config/3, waves: [100%], soak: 2s, install_deadline: 20s}}
faults:
  - {when: done 1.1, for: 8m, pick: parked-1, switch_off: {}}
  - {when: done 1.1, for: 80s, pick: parked-2, switch_off: {}} # returns during the rollouts
expect: {active: ["1.2", fleet-config/3]}
