//! Hosts of a lab that lose their power: what was synced is there afterwards, and what was not is gone.

use schism::hosts::lab::{self, Lab, LabSpec, UserNamespace};

use crate::harness::{self, enter, on};

const LOST: &str = "what_was_not_synced_is_gone";

pub(crate) fn tests() -> Vec<harness::Test> {
    let test = harness::Test::new(LOST, || {
        let lab = enter(&LabSpec {
            nodes: 2,
            disks: true,
            user_namespace: UserNamespace::Never,
            ..LabSpec::default()
        });
        let runtime = tokio::runtime::Runtime::new().expect("a runtime can be made");
        runtime.block_on(lose(&lab));
    });
    vec![test.unless(|| (!rustix::process::geteuid().is_root()).then_some("needs root"))]
}

async fn lose(lab: &Lab) {
    let nodes = harness::nodes(lab);
    // Others sync meanwhile: that writes names, and not what the files hold.
    let write = "cd /var/lib; echo 1 >kept; sync kept; echo 1 >lost; \
                 for n in $(seq 50); do echo $n >other$n; sync other$n; done";
    for node in &nodes {
        on(node, write).await;
    }
    let keeper = nodes[0].keeper.as_ref().expect("the lab has one");
    lab::cut_power(keeper, "n1").expect("its power can be cut");
    let left = "cd /var/lib; cat kept; [ -s lost ] && echo lost; cat other50";
    assert_eq!(on(&nodes[0], left).await, "1\n50");
    assert_eq!(on(&nodes[1], left).await, "1\nlost\n50", "it has power");

    lab::break_disk(keeper, "n1").expect("its disk can fail");
    let write = "cd /var/lib; { echo 2 >more && sync more; } || echo failed";
    assert_eq!(on(&nodes[0], write).await, "failed");
    assert_eq!(on(&nodes[1], write).await, "", "its disk works");
    lab::cut_power(keeper, "n1").expect("its power can be cut");
    assert_eq!(on(&nodes[0], "cat /var/lib/kept").await, "1");

    lab::refuse_writes(keeper, "n1").expect("its disk can be read-only");
    let write = "cd /var/lib; { echo 2 >kept && sync kept; } 2>/dev/null || echo failed; cat kept";
    assert_eq!(on(&nodes[0], write).await, "failed\n1");
    lab::cut_power(keeper, "n1").expect("its power can be cut");
    assert_eq!(
        on(
            &nodes[0],
            "cd /var/lib; echo 1 >kept && sync kept && cat kept"
        )
        .await,
        "1"
    );

    lab::copy_disk(keeper, "n1").expect("its disk can be copied");
    on(&nodes[0], "cd /var/lib; echo 2 >kept; sync kept").await;
    lab::cut_power(keeper, "n1").expect("its power can be cut");
    assert_eq!(on(&nodes[0], "cat /var/lib/kept").await, "1", "it is old");
    on(&nodes[0], "cd /var/lib; echo 3 >kept; sync kept").await;
    lab::cut_power(keeper, "n1").expect("its power can be cut");
    assert_eq!(on(&nodes[0], "cat /var/lib/kept").await, "3", "it is new");
}
