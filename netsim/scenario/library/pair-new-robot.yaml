name: pair-new-robot
about: A new robot starts no program until the secret that the release requires is sealed for it.
seed: 64
duration: 15m
fleet: [{name: cart, count: 4}, {name: spare, late: true}]
releases:
  - {version: "1.0", size: 4KiB}
  - {version: "1.1", size: 4KiB, requires: NTRIP_PASSWORD}
  - {version: "1", component: fleet-config, settings: [{name: NTRIP_PASSWORD, value: s3cret, secret: true}]}
  - {version: "2", component: fleet-config, settings: [{name: NTRIP_PASSWORD, value: s3cret, secret: true}]} # sealed again
story:
  - {after: joined, ship: {version: "1.1", with_config: fleet-config/1, waves: [100%], soak: 2s}}
  - {after: done 1.1, invite: {groups: spare}}
  - {after: joined + 1m, ship: {version: fleet-config/2, waves: [100%]}}
expect: {active: ["1.1", fleet-config/2]}
