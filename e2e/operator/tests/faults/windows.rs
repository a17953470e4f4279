//! Restarts that are not urgent wait for a maintenance window.

use e2e_operator::text;
use k8s_openapi::jiff::Timestamp;

use crate::lifecycle::{NOW, Operator, with_paused_time};

/// Enough reconciliations to update every pod.
const ROUNDS: usize = 40;

#[test]
fn a_newer_image_waits_for_a_window() {
    with_paused_time(async {
        let mut operator = Operator::settled(r#"{"cells":1}"#).await;
        // It is midnight, on a Thursday.
        operator.apply_spec(r#"{"cells":1,"image":"next","windows":[{"days":["Sat","Sun"],"fromHour":0,"hours":24}]}"#);
        operator.reconcile_times(ROUNDS).await;
        assert_eq!(updated(&operator), 0);
        {
            let api = &mut operator.server.state().kubernetes.api;
            let conditions = &api.get("chatclusters", "demo").unwrap()["status"]["conditions"];
            let mut conditions = conditions.as_array().unwrap().iter();
            let progressing = conditions.find(|condition| condition["type"] == "Progressing").unwrap();
            assert_eq!((text(&progressing["status"]), text(&progressing["reason"])), ("False", "UpdatesWait"));
        }
        NOW.set(Timestamp::from_second(2 * 24 * 3_600).unwrap());
        operator.settle().await.unwrap();
        assert_eq!(updated(&operator), 3);
        operator.check().await.unwrap();
    });
}

fn updated(operator: &Operator) -> usize {
    let pods = operator.server.state().kubernetes.api.all("pods");
    pods.iter().filter(|pod| text(&pod["spec"]["containers"][0]["image"]) == "next").count()
}
