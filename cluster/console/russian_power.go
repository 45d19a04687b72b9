package console

// russianPower holds the texts about starting and shutting down VMs.
var russianPower = map[string]string{
	"its owner, if there is capacity":                            "её владелец, если хватает ресурсов",
	"%s is ready, but was not started for lack of capacity: %s.": "%s готова, но не запущена из-за нехватки ресурсов: %s.",
	"Start it anyway":                                     "Всё равно запустить",
	"Start on a node":                                     "Запустить на узле",
	"The node becomes the owner of the VM.":               "Узел станет владельцем машины.",
	"Start %s on %s?":                                     "Запустить %s на %s?",
	"There is not enough capacity: %s.":                   "Не хватает ресурсов: %s.",
	"All VMs on that node may become slow, or be killed.": "Все машины на этом узле могут замедлиться или аварийно завершиться.",
	"Also start VMs for which no node has capacity":       "Запускать и машины, которым не хватает ресурсов ни на одном узле",
	"it was not started for lack of capacity: %s":         "она не запущена из-за нехватки ресурсов: %s",
	"Each guest gets as much time as it needs. Tasks shows how long it has taken.": "Каждая гостевая система получает столько времени, " +
		"сколько ей нужно. Прошедшее время видно в задачах.",
	"was told to shut down":                 "получила команду завершить работу",
	"for less than a minute":                "меньше минуты",
	"for %s":                                "уже %s",
	"NICs of the new VM":                    "Сетевые адаптеры новой машины",
	"disconnected":                          "кабель отключён",
	"Disconnected: the guest sees no cable": "Отключён: гостевая система не видит кабеля",
	"connected as in the backup":            "подключены, как в резервной копии",
	"connected to %s":                       "подключены к %s",
	"The copy has the host name and the static addresses of the original.": "У копии те же имя хоста и статические адреса, что у оригинала.",
	"The copy has the host name and the static addresses of %s. If both run, they disturb each other on the network.": "У копии те же " +
		"имя хоста и статические адреса, что у %s. Если запущены обе, они мешают друг другу в сети.",
}
