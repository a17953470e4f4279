//! Restarts that are not urgent wait for a maintenance window.

use e2e_operator::text;
use k8s_openapi::jiff::Timestamp;

use crate::life::{NOW, Operator, in_its_time};

/// Enough reconciliations to update every pod.
const LOOKS: usize = 40;

#[test]
fn a_newer_image_waits_for_a_window() {
    in_its_time(async {
        let mut operator = Operator::settled(r#"{"cells":1}"#).await;
        // It is midnight, on a Thursday.
        operator.wish(r#"{"cells":1,"image":"next","windows":[{"days":["Sat","Sun"],"fromHour":0,"hours":24}]}"#);
        operator.look_often(LOOKS).await;
        assert_eq!(renewed(&operator), 0);
        {
            let api = &mut operator.server.way().kubernetes.api;
            let conditions = &api.get("chatclusters", "demo").unwrap()["status"]["conditions"];
            let mut conditions = conditions.as_array().unwrap().iter();
            let progressing = conditions.find(|condition| condition["type"] == "Progressing").unwrap();
            assert_eq!((text(&progressing["status"]), text(&progressing["reason"])), ("False", "UpdatesWait"));
        }
        NOW.set(Timestamp::from_second(2 * 24 * 3_600).unwrap());
        operator.settle().await.unwrap();
        assert_eq!(renewed(&operator), 3);
        operator.check().await.unwrap();
    });
}

fn renewed(operator: &Operator) -> usize {
    let pods = operator.server.way().kubernetes.api.all("pods");
    pods.iter().filter(|pod| text(&pod["spec"]["containers"][0]["image"]) == "next").count()
}
