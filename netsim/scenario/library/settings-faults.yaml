name: settings-faults
about: Settings and a secret arrive despite crashes, power cuts and a held update lock, a bad value is rolled back, and a new robot starts with its values.
seed: 50
duration: 30m
fleet:
  - {name: cart, count: 6, labels: {site: north}}
  - {name: tug, count: 2, labels: {site: south}}
  - {name: spare, labels: {site: north}, late: true}
releases:
  - {version: "1.0", size: 64KiB}
  - {version: "1.0", size: 64KiB, component: nav}
  - component: fleet-config
    version: "1"
    settings:
      - {name: MAV_SYS_ID, value: "{n}", labels: {site: north}, component: app}
      - {name: MAP, value: hall2, labels: {site: north}}
      - {name: NTRIP_PASSWORD, value: s3cret, secret: true, labels: {site: north}, component: nav}
  - component: fleet-config # sealed again for the new robot, whose programs alone restart
    version: "2"
    settings:
      - {name: MAV_SYS_ID, value: "{n}", labels: {site: north}, component: app}
      - {name: MAP, value: hall2, labels: {site: north}}
      - {name: NTRIP_PASSWORD, value: s3cret, secret: true, labels: {site: north}, component: nav}
  - component: fleet-config
    version: "3"
    settings:
      - {name: MAV_SYS_ID, value: "{n}", labels: {site: north}, component: app}
      - {name: MAP, value: missing, labels: {site: north}, behaviour: crash-after 20s}
      - {name: NTRIP_PASSWORD, value: s3cret, secret: true, labels: {site: north}, component: nav}
story:
  - {after: joined, ship: {version: fleet-config/1, install_deadline: 5m, waves: [100%]}}
  - {after: done fleet-config/1, invite: {groups: spare}}
  - {after: joined, ship: {version: fleet-config/2, waves: [100%]}}
  - {after: done fleet-config/2, ship: {version: fleet-config/3, soak: 2m}}
faults:
  - {at: 0s, pick: cart-1, crash: {restart: 3s, step: fleet-config/armed}}
  - {at: 0s, pick: cart-2, crash: {restart: 3s, step: fleet-config/trial}}
  - {at: 0s, pick: cart-3, crash: {restart: 3s, step: fleet-config/activated}}
  - {at: 0s, pick: cart-1 tug-1, power_cut: {restart: 5s, step: fleet-config/committed, torn: true}}
  - {at: 0s, pick: cart-4, power_cut: {restart: 5s, step: fleet-config/trial, torn: true}}
  - {at: 0s, pick: cart-5, power_cut: {restart: 5s, step: fleet-config/activated, torn: true}}
  - {when: started fleet-config/1, for: 2m, pick: cart-6, hold_lock: {}}
expect: {active: fleet-config/2, reverted: fleet-config/3, reverted_ran_on: 1, untouched: tug}
